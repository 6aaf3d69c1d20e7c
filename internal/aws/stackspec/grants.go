package stackspec

import "slices"

// Resource stands for the ARNs of one part of the stack. A stack whose settings leave that part out has none.
type Resource string

// The resources on which the functions act.
const (
	Table        Resource = "the table"
	IngressQueue Resource = "the ingress queue"
	JobsQueue    Resource = "the jobs queue"
	OwnLog       Resource = "the function's log"

	// IAM has one action for @connections, and the HTTP method is part of the ARN.
	PostConnections   Resource = "POST/@connections/*"
	DeleteConnections Resource = "DELETE/@connections/*"
	GetConnections    Resource = "GET/@connections/*"

	OriginSecret Resource = "the secret of CloudFront"
	AelosSecret  Resource = "the secret of Aelos"
	FrontSecret  Resource = "the secret of the binary fronts"
	PushSecrets  Resource = "the secrets of push providers"

	PushApplications Resource = "the SNS platform applications"
	PushEndpoints    Resource = "the SNS platform endpoints"
)

// Grant allows IAM actions on resources. The actions are written out, because the grant methods of the CDK give more
// than is needed.
type Grant struct {
	Actions   []string
	Resources []Resource
}

// Allows reports whether g covers an action on a resource.
func (g Grant) Allows(action string, on Resource) bool {
	return slices.Contains(g.Actions, action) && slices.Contains(g.Resources, on)
}

// Pusher returns the function that runs the jobs, and so sends the pushes.
func Pusher(jobsQueue bool) string {
	if jobsQueue {
		return "sweeper"
	}
	return "message"
}

// Grants lists what the role of a function allows, except for the spending brake.
func Grants(function string, jobsQueue bool) []Grant {
	grants := append(handlerGrants(function), Grant{[]string{"logs:CreateLogStream", "logs:PutLogEvents"}, []Resource{OwnLog}})
	if function != Pusher(jobsQueue) {
		return grants
	}
	return append(grants,
		readSecret(PushSecrets),
		Grant{[]string{"sns:CreatePlatformEndpoint"}, []Resource{PushApplications}},
		// IAM has no resource type for an endpoint. By several reports SNS authorizes these against the application's
		// ARN. AWS does not document it, so both are granted.
		Grant{
			[]string{"sns:Publish", "sns:GetEndpointAttributes", "sns:SetEndpointAttributes", "sns:DeleteEndpoint"},
			[]Resource{PushApplications, PushEndpoints},
		},
	)
}

// IsDeniedPushKey reports whether the role of a function is denied the partition of the private key for Web Push. Other
// teams' programs call those functions, and neither sends a push.
func IsDeniedPushKey(function string) bool { return function == "control" || function == "reader" }

func handlerGrants(function string) []Grant {
	useTable := Grant{[]string{
		"dynamodb:GetItem", "dynamodb:Query",
		"dynamodb:PutItem", "dynamodb:UpdateItem", "dynamodb:DeleteItem", "dynamodb:ConditionCheckItem",
	}, []Resource{Table}}
	// A function that closes a connection first posts the reason. GET shows whether a connection that counts against a
	// limit is still open.
	manageConnections := Grant{[]string{"execute-api:ManageConnections"}, []Resource{PostConnections, DeleteConnections, GetConnections}}
	sendJobs := send(IngressQueue, JobsQueue)
	switch function {
	case "connect":
		// Agentknock authenticates with a header of the upgrade. This function also handles a device's claim, its
		// deletion and the replacement of its connection.
		return []Grant{useTable, manageConnections, sendJobs, readSecret(OriginSecret), readSecret(FrontSecret)}
	case "message":
		// An Aelos peer sends its token in the first frame.
		return []Grant{useTable, manageConnections, receive(IngressQueue), sendJobs, readSecret(AelosSecret), readSecret(FrontSecret)}
	case "disconnect":
		return []Grant{send(IngressQueue)}
	case "sweeper":
		return []Grant{useTable, manageConnections, sendJobs, receive(JobsQueue), readSecret(FrontSecret)}
	case "control":
		return []Grant{useTable, manageConnections, sendJobs, readSecret(FrontSecret)}
	case "reader":
		return []Grant{{[]string{"dynamodb:GetItem", "dynamodb:Query"}, []Resource{Table}}}
	}
	return nil
}

func send(queues ...Resource) Grant { return Grant{[]string{"sqs:SendMessage"}, queues} }

// receive is what Lambda needs to read a queue on behalf of a function.
func receive(queue Resource) Grant {
	return Grant{[]string{"sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility", "sqs:GetQueueAttributes"}, []Resource{queue}}
}

func readSecret(secret Resource) Grant {
	return Grant{[]string{"secretsmanager:GetSecretValue"}, []Resource{secret}}
}
