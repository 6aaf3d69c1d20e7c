# Releases, and the relay as operators install it.
.PHONY: release npm-package host-release publish lint-workflows test-packages test-same image test-container test-proxies test-monitoring module test-module

release: ## archives, .deb, .rpm, the npm package, their sums, licences and parts, in dist/: TARGETS='linux/amd64 darwin/arm64' for some
	./packaging/release $(TARGETS)

npm-package: ## the JavaScript client as a tarball for `npm install`, in dist/
	./packaging/npm/pack dist

# The release for this machine, which the tests of packages, installing and deploying share.
host-release:
	./packaging/release $$($(GO) env GOHOSTOS)/$$($(GO) env GOHOSTARCH)

publish: ## upload dist/ as the GitHub release of the tag TAG; needs gh
	./packaging/publish '$(TAG)'

lint-workflows: ## check the workflows with actionlint, which is installed into .tools
	@.ci/tool go github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
	.tools/actionlint .github/workflows/*.yml

test-packages: host-release ## the .deb on a Debian that boots systemd, in a container: install, pair a browser, reload, kill, upgrade while clients talk, backup, restore, purge; upgrades of the .deb and the .rpm from each release; replaces dist/; needs Node, and root on Debian
	./.ci/node chromium
	./packaging/test-upgrades
	./.ci/docker packaging/test

test-same: ## the release of the last commit twice, in two folders: the bytes have to be the same
	./packaging/test-same $(TARGETS)

image: ## the container image `blindpost`: from scratch, without AWS
	@mkdir -p bin/container/data
	GOOS=linux $(GO) build -tags noaws -trimpath -ldflags '$(LDFLAGS)' -o bin/container/blindpost ./cmd/blindpost
	docker build -q -t blindpost -f Dockerfile bin/container

test-container: build ## the image, run as compose.yaml says, by a Docker daemon of its own; needs root on Debian
	./.ci/docker packaging/test-container

test-proxies: build ## nginx, Caddy and HAProxy from Debian's packages, with the files in packaging/proxies; needs root on Debian if they are not there
	./packaging/test-proxies

test-monitoring: ## the alert rules and the queries of the dashboard, with promtool; takes it from Debian's package if it is not there
	./packaging/test-monitoring

module: ## give the module another path, in go.mod and everywhere else: make module MODULE=example.com/you/blindpost
	@./.ci/module "$(MODULE)"

test-module: build ## do that in a copy; use a client from another module, against the binary
	./.ci/module-test
