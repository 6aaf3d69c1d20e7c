package operator

import (
	"log/slog"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/shared/settings"
)

// The functions of v0.0.1 have these variables.
func TestOpenReadsFormerNames(t *testing.T) {
	s, err := Open(aws.Config{Region: "eu-central-1"}, map[string]string{
		"BLINDPOST_TABLE":             "t",
		"BLINDPOST_JOBS_QUEUE_URL":    "https://sqs.eu-central-1.amazonaws.com/0/jobs",
		"BLINDPOST_INGRESS_QUEUE_URL": "https://sqs.eu-central-1.amazonaws.com/0/ingress.fifo",
		"BLINDPOST_CALLBACK_URL":      "https://api.example.org/prod",
		"BLINDPOST_FRONT_SECRET_ARN":  "arn:x",
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if url, arn := settings.APICallbackURL.Of(s.values), settings.CallbackSecretARN.Of(s.values); url != "https://api.example.org/prod" || arn != "arn:x" {
		t.Errorf("api-callback-url = %q and callback-secret-arn = %q, want the values of their former names", url, arn)
	}
}
