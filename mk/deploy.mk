MINISTACK_VERSION := 1.5.33
MINISTACK := $(CURDIR)/.tools/ministack-$(MINISTACK_VERSION)

.PHONY: test-deploy
test-deploy: build ## deploy the template into ministack, an AWS emulator, and use it with the real commands; needs Linux, Node and Python 3.10 or later
	@test -f $(MINISTACK)/installed || { python3 -m venv --clear $(MINISTACK) && \
	  $(MINISTACK)/bin/python -m pip install -q --disable-pip-version-check ministack==$(MINISTACK_VERSION) && touch $(MINISTACK)/installed; }
	$(GO) test -tags others -count=1 -timeout 25m -v ./infra/internal/deploytest -args -python $(MINISTACK)/bin/python -blindpost $(CURDIR)/$(BIN)
