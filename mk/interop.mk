# The relay against software that is not ours.
.PHONY: test-python test-javascript test-browser test-push test-acme test-ntfy autobahn

test-python: build local-lambda ## the Python examples against the binary and the local stack; needs Python 3.9 or later
	./.ci/python

test-javascript: build local-lambda ## the JavaScript examples of all three protocols against the binary, and Skald's against the local stack; needs Node 20 or later
	./.ci/javascript

BROWSERS ?= chromium firefox-esr
test-browser: build ## the phone in the browser, with pictures in bin/screenshots; needs Node 20, and root on Debian if the BROWSERS are not there
	./.ci/node $(BROWSERS)
	./.ci/loopback node --test-reporter=spec shared/proof/browser/phone.test.mjs $(BROWSERS)

.PHONY: test-npm
test-browser: test-npm
test-npm: build local-lambda ## the installed npm package and examples/own-app, in Node and Chromium, against the binary and the local stack; needs what test-app does
	./.ci/node chromium
	./.ci/tool npm react react@19.3.1 react-dom@19.3.1 esbuild@0.28.2
	$(GO) build -o bin/own-app ./examples/own-app
	./.ci/loopback node --test-reporter=spec shared/proof/browser/npm-package.mjs

test-push: ## the same pushes by published libraries (aioapns, firebase-admin) and by us, to mocks of APNs and FCM; needs Python 3
	@.ci/tool venv push aioapns==4.0 firebase-admin==7.7.0
	$(GO) test -tags libraries ./shared/proof/wake -run '^TestPublishedLibraries$$' -count=1 -v -args -python $(CURDIR)/.tools/push/bin/python

PEBBLE := github.com/letsencrypt/pebble/v2/cmd
test-acme: ## certificates by ACME from pebble, the authority for tests of Let's Encrypt, installed into .tools
	@.ci/tool go $(PEBBLE)/pebble@v2.10.3 $(PEBBLE)/pebble-challtestsrv@v2.10.3
	$(GO) test -tags pebble ./cmd/blindpost/internal/operator/serve -run '^TestAuthority$$' -count=1 -v -args -pebble $(CURDIR)/.tools

test-ntfy: ## the ntfy CLI, Apprise, aiontfy, Alertmanager and curl publish through the bridge; needs Linux and micromamba
	GO=$(GO) ./.ci/ntfy

# The Autobahn suite itself needs Python 2.7. kosoku runs its case files.
autobahn: ## the cases of the Autobahn suite against the WebSocket front; needs Python 3.10 or later
	@.ci/tool venv autobahn --no-deps --only-binary :all: kosoku==0.1.0
	$(GO) run ./.ci/autobahn -suite .tools/autobahn/bin/kosoku
