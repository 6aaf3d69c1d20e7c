// Package localaws runs the compiled AWS functions on this machine, with emulators of the services
// that they use: Lambda, SQS with its event sources, SNS, and DynamoDB. It is for tests and for
// trying things out, and can make everything fail that AWS can make fail.
//
// The emulators are:
//
//   - Lambda: a server of the Invoke API and of the Runtime API, with as many processes of a
//     function as there are calls, each frozen between two of them and killed when its time is
//     over. (aws-lambda-rie, which SAM uses, has one process and takes one call at a time; a smoke
//     test still runs the binaries under it.) With Options.SAM, `sam local start-lambda` runs them
//     in containers instead.
//   - SQS: package sqstest behind the wire protocol of SQS. (kumo 0.33.1 reorders the messages of a
//     FIFO group after their visibility timeout, and forgets deduplication ids with their
//     messages.)
//   - DynamoDB: dynoxide, built by .ci/standins/dynamo, behind a proxy that can throttle.
//   - SNS: a few calls of its wire protocol, with platform endpoints in memory.
//   - Secrets Manager: one call of its wire protocol.
//   - APNs and FCM, where the functions call them themselves: package pushtest.
//   - API Gateway: `blindpost serve --lambda`, in a process of its own.
package localaws

// Region is the region of the stack.
const Region = "eu-central-1"

const account = "000000000000"
