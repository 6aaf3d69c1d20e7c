# The Lambda functions and the stack, against emulators of AWS.
.PHONY: local-lambda run-lambda demo-lambda test-scripts-lambda test-faults
.PHONY: functions test-infra test-functions-short test-aws-short test-functions test-aws try-aws test-dynamo test-emulators test-sam try-sam grow template cost

FUNCTIONS := connect message disconnect sweeper
functions: ## build the four Lambda functions into bin/functions
	@for f in $(FUNCTIONS); do \
	  GOOS=linux GOARCH=arm64 CGO_ENABLED=0 $(GO) build -tags lambda.norpc -trimpath -buildvcs=false \
	    -ldflags '-s -w -buildid=' -o bin/functions/$$f/bootstrap ./functions/$$f || exit 1; \
	done

local-lambda:
	$(TOOLS_GC) $(GO) build -ldflags '-s -w' -o bin/local-lambda ./cmd/local-lambda

# The printed commands need only the computer's side of bin/blindpost, so an edit of a handler does not rebuild that program.
HANDLERS := -path shared/lambda -o -path shared/relay -o -path 'shared/dialect/*.go' ! -name '*.pb.go' -o -path internal/test -o -path cmd/local-lambda
COMMANDS_ARE_STALE = $(shell test -x $(BIN) && find go.mod cmd internal shared \( $(HANDLERS) \) -prune -o -type f -newer $(BIN) -print || echo missing)
run-lambda: $(if $(filter run-lambda,$(MAKECMDGOALS)),$(if $(COMMANDS_ARE_STALE),build))
run-lambda: local-lambda ## run the Lambda functions over emulators of AWS, until Ctrl-C
	@bin/local-lambda -blindpost "$$PWD/$(BIN)"

demo-lambda: local-lambda ## show each Lambda invocation of a pairing, a push, a delivery and a revocation
	@bin/local-lambda -demo

test-scripts-lambda: ## run the commands' test scripts against the relay of `make run-lambda`
	$(GO) test -tags aws -count=1 -timeout 20m -parallel 8 -run 'OnLambda$$' ./cmd/blindpost

test-infra: ## check the AWS stack with its template tests, cdk-nag, cfn-lint and sam validate, and render API Gateway's request template in Velocity; needs Node, exactly Python 3.14, a JDK and Maven
	./.ci/infra

# The short forms run every scenario, and the long scenarios with a fifth of their rounds.
test-functions-short test-aws-short: SHORT := -short
test-functions-short: test-functions
test-aws-short: test-aws

test-functions: ## run the conformance suites against the Lambda functions, over emulators of AWS
	$(GO) test -tags aws -count=1 -timeout 20m -parallel 4 $(SHORT) ./shared/lambda/wiring

FAULTS ?= .
test-faults: ## run scenarios on the local stack, and let each AWS call and invocation fail in turn; FAULTS=pattern selects runs
	GOGC=400 $(GO) test -tags aws -count=1 -timeout 60m -run '$(FAULTS)' ./internal/test/singlefault

RIE := github.com/aws/aws-lambda-runtime-interface-emulator/cmd/aws-lambda-rie@v0.0.0-20261030222936-bef5c4ba774d
test-aws: ## test the compiled functions behind `serve --lambda`, over emulators of AWS: conformance, faults, order and cold starts; needs cargo
	./.ci/standins/dynamo install
	@.ci/tool go $(RIE)
	$(GO) test -tags aws -count=1 -timeout 25m -parallel 4 $(SHORT) ./internal/test/emulator/localaws

# This comes before the builds, which take minutes. A second `make try-sam` would also remove the first one's containers.
CHECK_LAMBDA_PORT = $(GO) run ./.ci/checkport 127.0.0.1:3001

try-aws: ## run the compiled functions and emulators of AWS on this machine, for `bin/blindpost serve --lambda`; needs cargo
	@$(CHECK_LAMBDA_PORT)
	@$(MAKE) -s build
	./.ci/standins/dynamo install
	$(GO) run ./.ci/emulators

test-dynamo: ## run the storage tests, the simulation and the demo of the functions against a DynamoDB emulator; needs cargo
	./.ci/standins/dynamo install
	./.ci/standins/dynamo run $(GO) test -tags aws -count=1 ./shared/table/dynamo/...
	./.ci/standins/dynamo run $(GO) test -tags aws -count=1 -timeout 20m ./internal/test/skald/sim -run OverDynamo -v
	./.ci/standins/dynamo run $(GO) test -tags aws -count=1 ./cmd/local-lambda -run OverDynamo

# internal/test/README.md says why ministack fails these two.
MINISTACK_DIFFERS := ^TestMeterAgreesWithDynamoDB$$|^TestConformance(InTrouble)?$$/^Transact$$/^of_too_many_bytes_is_refused$$
ON_EMULATORS = ./.ci/standins/others run $(GO) test -count=1
test-emulators: ## test the table, the queue, the push sender and the compiled functions against the emulators ministack, ElasticMQ and moto; needs a JDK, Maven and Python 3.14 or later
	$(ON_EMULATORS) -tags others -run '^TestMinistack' ./internal/test/emulator/localaws
	$(ON_EMULATORS) -tags aws -timeout 45m -skip '$(MINISTACK_DIFFERS)' ./shared/table/dynamo
	$(ON_EMULATORS) -tags aws ./cmd/local-lambda -run OverDynamo
	$(ON_EMULATORS) -tags others -timeout 10m -run 'Over(ElasticMQ|Moto)$$' ./shared/queue/sqs ./shared/push/sns
	$(ON_EMULATORS) -tags aws -timeout 45m -parallel 4 -short -v -run '^TestConformance$$' ./internal/test/emulator/localaws

test-sam: build ## test the functions in the containers of `sam local start-lambda`, with an edited build, the doctor, the demo and the Skald suite; needs Node, exactly Python 3.14, and root on Debian
	./.ci/docker .ci/sam-test $(GO) test -tags sam -count=1 -timeout 45m -parallel 2 -short -v -run '^TestSAM$$' ./cmd/blindpost/internal/try/demo

try-sam: ## run the functions in SAM's containers, until Ctrl-C; needs Docker, Node and the SAM CLI
	@$(CHECK_LAMBDA_PORT)
	@echo '== Building blindpost and the emulators (about 3 minutes the first time)'
	@$(MAKE) -s build
	@$(GO) build -o bin/emulators ./.ci/emulators
	@./.ci/sam bin/emulators -sam

grow: ## simulate a busy hour of 1 and of 100 households under AWS's quotas, and extrapolate to more; GROW=-keep rewrites the tables of internal/test/costrun/README.md
	GOGC=400 $(GO) test -tags grow ./internal/test/costrun -run '^TestGrow' -count=1 -timeout 30m -v -args $(GROW)

template: ## generate the template of `blindpost aws deploy` from the CDK app; needs Node
	$(GO) test -tags cdk -count=1 ./infra/relaystack -run '^TestPlainTemplateIsCurrent$$' -args -update

COUNTS := bin/cost.json
COST_FLAGS ?=
cost: build ## estimate the monthly cost on AWS from a simulated day; COUNTS=internal/aws/cost/counts.json saves its request counts for `blindpost cost`
	@$(GO) test ./internal/test/costrun -run '^TestCounts$$' -count=1 -args -write $(abspath $(COUNTS)) >&2
	$(BIN) cost --counts $(COUNTS) $(COST_FLAGS)
