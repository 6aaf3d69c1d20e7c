.PHONY: install uninstall test-install cross

# Exported, so that the script gets paths with spaces or quotes as they are.
install uninstall: export PREFIX := $(PREFIX)
install uninstall: export BINDIR := $(BINDIR)
install uninstall: export DESTDIR := $(DESTDIR)

# sudo often has no Go on its PATH. It then installs what `make build` has left.
install: $(if $(shell command -v $(GO)),build) ## install the binary into Go's bin folder, as root into /usr/local/bin; or set BINDIR, PREFIX, DESTDIR
	@packaging/install $(BIN)

uninstall: ## remove it, given the same variables
	@packaging/install --remove

test-install: host-release ## clone the last commit and install it outside the clone; run the demo from the release archive, and check its links; replaces dist/
	packaging/test-install

# The AWS SDK is most of the compiler's work, and has no part in what differs between systems.
CROSS_TAGS ?= noaws
cross: ## build and vet the binary for Windows, macOS and 32-bit ARM; with AWS too: CROSS_TAGS=
	packaging/cross '$(CROSS_TAGS)' windows/amd64 darwin/arm64 linux/arm

.PHONY: test-wine test-tailscale
test-wine: build ## the Windows binary under Wine: pair, ask, notify, run, hook and doctor; needs root on Debian for amd64
	.ci/apt ip:iproute2
	.ci/debian debian-wine trixie --variant=extract --include=wine,wine64,dash,coreutils,libc-bin
	packaging/test-wine

test-tailscale: build ## setup with the real Tailscale and systemd, in containers without a route out; needs root on Debian
	.ci/tailscale
	packaging/test-tailscale
