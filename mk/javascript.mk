JS_LINTERS := eslint@10.17.0 @eslint/js@10.0.1 globals@17.16.0 typescript@7.1.2 @types/node@26.6.13 @types/ws@8.18.2
JS_TOOLS := $(CURDIR)/.tools/javascript-lint

# These files are older than the checks, and stay out of them. Do not add to this list.
JS_UNCHECKED := infra/relaystack/edge.js infra/relaystack/edge_post.js \
  $(addprefix examples/javascript/,aelos.mjs agentknock.mjs skald.mjs socket.mjs) \
  $(addprefix internal/app/webapp/page/,bytes.js link.js phone.js seal.js) \
  $(addprefix internal/app/webapp/test/,pair.mjs phone.test.mjs rig.mjs vectors.mjs)
JS_FILES = $(wildcard $(shell git ls-files --cached --others --exclude-standard '*.js' '*.mjs' '*.cjs'))
JS_DECLARATIONS := internal/app/webapp/client/index.d.ts
JS_CHECKED = $(filter-out $(JS_UNCHECKED),$(JS_FILES))
JS_SOURCE = $(filter-out internal/test/% internal/app/webapp/test/% %.test.js %.test.mjs %.test.cjs,$(JS_CHECKED))

# tsc reports on every file that a checked one imports. So both tools run on a copy of the files,
# in which the unchecked ones are marked, and from which the tools' packages can be imported.
.PHONY: lint-javascript test-page
lint-javascript: ## run ESLint on the JavaScript, and tsc --checkJs on all of it but the tests; needs Node 26 or later
	@.ci/tool npm javascript-lint $(JS_LINTERS)
	@set -e; copy=$$(mktemp -d); trap 'rm -rf "$$copy"' EXIT; \
	  tar cf - $(JS_FILES) $(JS_DECLARATIONS) | tar xf - -C "$$copy"; \
	  mkdir "$$copy/examples/own-app/web/node_modules"; \
	  ln -s "$$copy/internal/app/webapp" "$$copy/examples/own-app/web/node_modules/blindpost-client"; \
	  mkdir "$$copy/examples/chat/node_modules"; \
	  ln -s "$$copy/internal/app/webapp/client" "$$copy/examples/chat/node_modules/blindpost-client"; \
	  for f in $(wildcard $(JS_UNCHECKED)); do { echo '// @ts-nocheck'; cat $$f; } >"$$copy/$$f"; done; \
	  cd "$$copy"; ln -s $(JS_TOOLS)/node_modules .; status=0; \
	  node_modules/.bin/eslint --max-warnings 0 --config internal/app/webapp/test/eslint.config.mjs $(JS_CHECKED) || status=1; \
	  node_modules/.bin/tsc --allowJs --checkJs --noEmit --strict --skipLibCheck --target es2023 --types node \
	    --module preserve --moduleDetection force $(JS_SOURCE) || status=1; \
	  echo "ESLint: $(words $(JS_CHECKED)) files, tsc: $(words $(JS_SOURCE))"; exit $$status

test-browser: test-page
test-page: ## run the unit tests of the web app and the JavaScript client in Node, without a browser; needs Node 26 or later
	node --test --test-reporter=dot $(filter-out %/phone.test.mjs %/app.test.mjs %/pairing.test.mjs,$(wildcard internal/app/webapp/test/*.test.mjs))

.PHONY: test-cards
test-browser: test-cards
test-cards: build ## test the cards of coding agents, passkeys and requests that need several approvals in Chromium, and save screenshots in bin/screenshots; needs the same as test-app
	./.ci/node chromium
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/agent-cards.mjs
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/approvals.mjs

APP_BROWSERS ?= $(BROWSERS)
.PHONY: test-app test-app-aws
test-browser: test-app
test-app: build ## test the web app and Web Push against the binary, and save screenshots in bin/screenshots; needs the same as test-browser, and openssl
	./.ci/node $(APP_BROWSERS)
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/app.test.mjs $(APP_BROWSERS)

.PHONY: test-screens
test-browser: test-screens
test-screens: build ## test the app's inbox, requests and history at a phone's size in Chromium, and save screenshots in bin/screenshots; needs the same as test-app
	./.ci/node chromium
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/screens.mjs

.PHONY: test-pairing
test-browser: test-pairing
test-pairing: build local-lambda ## test pairing and unpairing in Chromium: the QR code in a terminal, the app's checks, the README's commands, and introductions over a real sshd; needs the same as test-app, xterm, Xvfb, OpenSSH and tcsh
	./.ci/node chromium
	./.ci/apt zbarimg:zbar-tools xterm Xvfb:xvfb xwd:x11-apps xwdtopnm:netpbm sshd:openssh-server ssh:openssh-client tcsh:tcsh
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/pairing.test.mjs
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/first-trial.mjs
	$(GO) test -tags others -count=1 -run '^TestRealSSH$$' ./cmd/blindpost
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/introduction.mjs

.PHONY: test-rings test-webkit pictures
test-rings: build bin/old/5df036dc ## test in Chromium that requests ring in difficult situations, also with the app of an earlier release; needs the same as test-app, and the git history
	./.ci/node chromium
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/rings.mjs

.PHONY: test-worker
test-worker: build bin/old/5df036dc bin/old/b1686414 bin/old/153931de bin/old/9b1701eb bin/old/e392357e bin/old/5acc4096 bin/old/12b724b7 bin/old/cb404129 bin/old/61bbdbeb bin/old/5d91d07e bin/old/470b99a0 bin/old/6be14f35 bin/old/a1d43b90 bin/old/73c00dfd bin/old/5b178a58 bin/old/b02bfc74 bin/old/48c403a6 bin/old/5ca2067f ## test the service worker with floods, offline starts, lost keys, upgrades and round trips; needs the same as test-rings, and Linux
	./.ci/node chromium firefox-esr
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/worker.mjs

test-webkit: build ## test the web app in WebKitGTK; needs Node 26, openssl, and root on Debian if WebKit is not installed
	./.ci/node WebKitWebDriver:webkit2gtk-driver xvfb-run:xvfb xauth dbus-run-session:dbus
	./.ci/loopback xvfb-run --auto-servernum dbus-run-session node --test-reporter=spec internal/app/webapp/test/webkit.mjs

pictures: build ## take the screenshots in docs/pictures from the real app; needs the same as test-app
	./.ci/node chromium
	fc-list Roboto | grep -q . || ./.ci/apt fonts-roboto-unhinted
	./.ci/loopback node internal/app/webapp/test/pictures.mjs

test-app-aws: build ## test the web app in Firefox against the compiled functions behind `serve --lambda`; needs the same as test-browser and test-aws
	./.ci/node firefox-esr
	./.ci/standins/dynamo install
	$(GO) test -tags aws,browser -exec $(CURDIR)/.ci/loopback -count=1 -timeout 15m -run '^TestAppInFirefox$$' ./internal/test/emulator/localaws
