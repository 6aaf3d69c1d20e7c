# Releases, and the relay as operators install it.
.PHONY: release npm-package host-release test-packages test-same image test-container test-proxies test-monitoring module test-module

release: ## build the archives, .deb, .rpm and npm package into dist/, with checksums, licences and a list of components; TARGETS='linux/amd64 darwin/arm64' selects platforms
	./packaging/release $(TARGETS)

npm-package: ## pack the JavaScript client into dist/, as a tarball for `npm install`
	./packaging/npm/pack dist

# The release for this machine, which the tests of packages, installing and deploying share.
host-release:
	./packaging/release $$($(GO) env GOHOSTOS)/$$($(GO) env GOHOSTARCH)

test-packages: host-release ## test the .deb from installation to purge in a container with systemd, and upgrades of the .deb and .rpm from each release; replaces dist/; needs Node, and root on Debian
	./.ci/node chromium
	./packaging/test-upgrades
	./.ci/docker packaging/test

test-same: ## check that the release is reproducible, by building the last commit in two folders
	./packaging/test-same $(TARGETS)

image: ## build the container image `blindpost`, from scratch and without AWS support
	@mkdir -p bin/container/data
	GOOS=linux $(GO) build -tags noaws -trimpath -ldflags '$(LDFLAGS)' -o bin/container/blindpost ./cmd/blindpost
	cp LICENSE bin/container
	packaging/notices "linux/$$($(GO) env GOARCH)" -tags noaws ./cmd/blindpost >bin/container/THIRD-PARTY-LICENSES
	docker build -q -t blindpost -f Dockerfile bin/container

test-container: build ## test the container image with compose.yaml, in a separate Docker daemon; needs root on Debian
	./.ci/docker packaging/test-container

test-proxies: build ## test the files in packaging/proxies with Debian's nginx, Caddy and HAProxy; needs root on Debian if those are not installed
	./packaging/test-proxies

test-monitoring: ## check the alert rules and the dashboard's queries with promtool, which it takes from Debian's package if necessary
	./packaging/test-monitoring

module: ## change the module's path in go.mod and in every import, as in MODULE=example.com/you/blindpost
	@./.ci/module "$(MODULE)"

test-module: build ## test `make module` in a copy of the tree, and test using a client library from another module
	./.ci/module-test
