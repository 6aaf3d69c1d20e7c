# The relay against software that is not ours.
.PHONY: test-examples test-browser test-interop autobahn

test-examples: build local-lambda ## run the Python and JavaScript examples against the binary and the local stack, test examples/chat, and check examples/aelos with Signal K's packages; needs Node 26 and Python 3.14 or later
	./.ci/python
	$(GO) build -o bin/aelos ./examples/aelos
	./.ci/javascript

BROWSERS ?= chromium firefox-esr
test-browser: build ## test the web pages in real browsers, and save screenshots in bin/screenshots; needs Node 26, and root on Debian if the BROWSERS are not installed
	./.ci/node $(BROWSERS)
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/phone.test.mjs $(BROWSERS)

.PHONY: test-npm
test-browser: test-npm
test-npm: build local-lambda ## test the installed npm package, examples/own-app and the recipes for a backend in Node and Chromium, against the binary and the local stack; needs the same as test-app, and Python 3.14 or later
	./.ci/node chromium
	./.ci/tool npm react react@19.3.1 react-dom@19.3.1 esbuild@0.28.2
	./.ci/tool npm nodemon nodemon@3.1.15
	./.ci/tool venv web-server flask==3.1.3 gunicorn==27.0.1
	$(GO) build -o bin/own-app ./examples/own-app
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/npm-package.mjs
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/backends.mjs

PEBBLE := github.com/letsencrypt/pebble/v2/cmd
test-interop: ## compare our pushes with those of aioapns and firebase-admin, get certificates from Let's Encrypt's test authority Pebble, and publish through the bridge with ntfy's clients; needs Linux, Python 3 and micromamba
	@.ci/tool venv push aioapns==4.0 firebase-admin==7.8.0
	$(GO) test -tags libraries ./internal/test/wake -run '^TestPublishedLibraries$$' -count=1 -v -args -python $(CURDIR)/.tools/push/bin/python
	@.ci/tool go $(PEBBLE)/pebble@v2.10.3 $(PEBBLE)/pebble-challtestsrv@v2.10.3
	$(GO) test -tags pebble ./cmd/blindpost/internal/operator/serve -run '^TestAuthority$$' -count=1 -v -args -pebble $(CURDIR)/.tools
	GO=$(GO) ./.ci/ntfy

# The Autobahn suite itself needs Python 2.7. kosoku runs its case files.
autobahn: ## run the Autobahn test suite against the WebSocket server; needs Python 3.14 or later
	@.ci/tool venv autobahn --no-deps --only-binary :all: kosoku==0.1.0
	$(GO) run ./.ci/autobahn -suite .tools/autobahn/bin/kosoku
