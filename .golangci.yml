# golangci-lint v2. Strict where it finds bugs, quiet where it is taste.
version: "2"

run:
  timeout: 20m
  build-tags: [agents, aws, browser, sam, grow, long, others, pebble, libraries, mutations]

linters:
  default: none
  enable:
    - asciicheck
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - gosec
    - govet
    - ineffassign
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - wastedassign

  settings:
    depguard:
      # internal/test/shape/layers_test.go has the order of the product's own packages.
      rules:
        aws:
          list-mode: lax
          files:
            - "$all"
            - "!**/shared/table/dynamo/**"
            - "!**/shared/queue/sqs/**"
            - "!**/shared/push/sns/**"
            - "!**/shared/gateway/apigw/**"
            - "!**/shared/gateway/remote/invoke/**"
            - "!**/shared/lambda/**"
            - "!**/internal/aws/awsconfig/**"
            - "!**/internal/aws/awsstack/**"
            - "!**/internal/aws/deliverylog/**"
            - "!**/internal/aws/operator/**"
            - "!**/internal/aws/stack/**"
            - "!**/cmd/blindpost/internal/operator/deploy/**"
            - "!**/cmd/local-lambda/**"
            - "!**/examples/own-cdk-app/**"
            - "!**/functions/**"
            - "!**/infra/**"
            - "!**/internal/test/emulator/apigwtest/**"
            - "!**/internal/test/emulator/localaws/**"
            - "!**/internal/test/emulator/inprocess/**"
            - "!**/internal/test/emulator/sqstest/**"
            - "!**/internal/test/costrun/**"
            - "!**/internal/test/singlefault/**"
            - "!**/internal/test/history/cloudhistory/**"
            - "!**/internal/test/skald/sim/dynamo_test.go"
          deny:
            - pkg: github.com/aws
              desc: only the AWS adapters, the functions, the stack and their rigs may know AWS
        suites:
          list-mode: lax
          files:
            - "**/internal/test/suite/**"
            - "**/internal/test/*/conformance/**"
            - "**/internal/test/skald/rawpeer/**"
          deny:
            - pkg: blindpost/shared/relay
              desc: a conformance suite sees a relay from outside
            - pkg: blindpost/shared/standalone
              desc: a conformance suite sees a relay from outside
        flags:
          list-mode: lax
          files:
            - "**/shared/**"
            - "!$test"
          deny:
            - pkg: flag
              desc: only cmd/ and functions/ read flags
        tests:
          list-mode: lax
          files:
            - "!$test"
            - "!**/internal/test/**"
            - "!**/shared/client/**"
          deny:
            - pkg: testing
              desc: only tests and test infrastructure may import this package
            - pkg: pgregory.net/rapid
              desc: only tests and test infrastructure may import this package

    errcheck:
      exclude-functions:
        # What a writer to a terminal or a closing reader could say, nobody could act upon.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close

    errorlint:
      errorf: true
      asserts: true
      comparison: true

    gosec:
      includes:
        - G101 # hard-coded credentials
        - G102 # listening on all interfaces by mistake
        - G108 # pprof on the default mux
        - G110 # decompression bombs
        - G112 # no read header timeout
        - G114 # net/http without timeouts
        - G201 # SQL by string
        - G204 # commands from variables
        - G301 # folder modes
        - G302 # file modes
        - G305 # zip slip
        - G306 # modes of written files
        - G401 # weak hashes
        - G402 # weak TLS
        - G403 # short RSA keys
        - G404 # weak randomness
        - G501 # md5
        - G503 # rc4
        - G505 # sha1
      config:
        G301: "0700"
        G302: "0600"
        G306: "0644"

    govet:
      enable-all: true
      disable:
        - fieldalignment # order for the reader
        - shadow # err is shadowed all the time

    misspell:
      ignore-rules: [mosquitto]

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: blank-imports
        - name: bool-literal-in-expr
        - name: context-as-argument
        - name: context-keys-type
        - name: defer
          arguments: [["call-chain", "loop"]]
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: ["disableStutteringCheck", "disableChecksOnMethods"]
        - name: file-length-limit
          arguments: [{ max: 450, skipComments: false, skipBlankLines: false }]
        - name: identical-branches
        - name: indent-error-flow
        - name: package-comments
        - name: range-val-in-closure
        - name: receiver-naming
        - name: superfluous-else
        - name: time-equal
        - name: unconditional-recursion
        - name: unreachable-code
        - name: waitgroup-by-value

    # With `unused`, this is the only run of staticcheck. Leave out no check that it has by default.
    staticcheck:
      checks:
        - all
        - -ST1000 # comments: revive
        - -ST1020
        - -QF1001 # De Morgan, embedded fields and Fprintf are taste
        - -QF1008
        - -QF1010
        - -QF1011
        - -ST1023
        - -QF1012

  exclusions:
    generated: disable
    rules:
      # Generated code is for staticcheck alone, and for `make vet`.
      - path: \.pb\.go$
        linters: [asciicheck, bodyclose, copyloopvar, depguard, durationcheck, errcheck, errorlint, gosec, govet,
          ineffassign, makezero, misspell, nilerr, nolintlint, revive, unconvert, wastedassign]
      # Tests, the benchmark, and the suites and mocks that tests share. The harness and the local stack are checked in full.
      - path: &tests "_test\\.go$|^internal/bench/|^internal/test/history/(rig/|[^/]+$)|\
          ^internal/test/(aelos|agentknock|bench|bubble|chaos|contract|engine|mutants|reach|relaytest|rig|skald|suite)/|\
          ^internal/test/(emulator/(apigwtest|attesttest|localaws|pushtest|sqstest)|util/(meter|tcpproxy|wire))/"
        linters: [bodyclose, durationcheck, errcheck, errorlint, gosec]
      - path: *tests
        linters: [revive]
        text: prefer not to defer inside loops
      # What these start and whom they trust is chosen by who runs them, for themselves.
      - path: cmd/blindpost/internal/(try/bench|operator/doctor)/
        linters: [gosec]
        text: G204|G301|G402
      - path: _test\.go$
        linters: [revive]
        text: file-length-limit|exported
      # RFC 6455 wants SHA-1 for Sec-WebSocket-Accept.
      - path: gateway/server/accept\.go$
        linters: [gosec]
        text: G401|G505
      # The app builds our own functions, writes public certificates, and has made-up names
      # of secrets to check settings with.
      - path: infra/relaystack/(attestation|build|check)\.go$
        linters: [gosec]
        text: G101|G204|G302
      # assertions.Annotations still returns the type that has moved.
      - path: infra/relaystack/main_test\.go$
        linters: [staticcheck]
        text: SynthesisMessage
      # The declaration of a setting ends with a sentence about it.
      - path: shared/settings/declared(_aws)?\.go$
        linters: [revive]
        text: exported var
      # One comment speaks for the whole list of conditions.
      - path: shared/table/table\.go$
        linters: [revive]
        text: function If
      # The WebSocket library says that the body of its response needs no Close; Call
      # reads the other one to its end and closes it.
      - path: (shared/client/skald/wire|client/agentknock/relay)\.go$
        linters: [bodyclose]
      # A task that was stopped, or a check that has been noted, is no error.
      - path: (cmd/blindpost/internal/try/demo/skald_end|shared/client/skald/member)\.go$
        linters: [nilerr]
      # Signed on some systems.
      - path: internal/test/chaos/files_unix_test\.go$
        linters: [unconvert]

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
