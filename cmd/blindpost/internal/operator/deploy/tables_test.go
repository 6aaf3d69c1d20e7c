//go:build !noaws

package deploy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/shared/settings"
)

// The setting admitted has gone with the earlier stack, so the table alone does not bring its computers back.
func TestTheOfferOfAKeptTableAsksForItsComputers(t *testing.T) {
	const kept = itself + "-TableCD117FA1-0123456789ABC"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"TableNames": [%q]}`, kept)
	}))
	defer server.Close()
	place := stackAfter(t, mockEvent{itself, "DELETE_COMPLETE", ""})
	place.tables = dynamodb.New(dynamodb.Options{Region: "eu-west-1", BaseEndpoint: aws.String(server.URL)})

	p := &plan{settings: settings.Defaults()}
	place.noteKeptTables(t.Context(), p)
	notes := strings.Join(p.notes, "\n")
	for _, want := range []string{kept, "--set table-name=NAME", "--admit ID"} {
		if !strings.Contains(notes, want) {
			t.Errorf("the notes are %q, want %q in them", notes, want)
		}
	}
}
