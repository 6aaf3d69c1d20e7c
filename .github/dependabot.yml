version: 2
updates:
  - package-ecosystem: gomod
    directory: /
    schedule:
      interval: weekly
    # The modules of each group are released together, and depend on each other's newest versions.
    groups:
      aws-sdk:
        patterns: ["github.com/aws/aws-sdk-go-v2*", "github.com/aws/smithy-go"]
      aws-cdk:
        patterns: ["github.com/aws/aws-cdk-go/*", "github.com/aws/constructs-go/*", "github.com/aws/jsii-runtime-go", "github.com/cdklabs/*"]
      golang-x:
        patterns: ["golang.org/x/*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
