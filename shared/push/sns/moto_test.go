//go:build others

package sns_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"

	"blindpost/shared/push"
	"blindpost/shared/push/sns"
)

// TestOverMoto checks how the sender repairs and deletes endpoints against moto, an independent SNS emulator at
// BLINDPOST_SNS_ENDPOINT (make test-emulators). That cross-checks TestLifeOfAnEndpoint, whose responses we wrote from
// AWS's documentation.
//
// moto differs from AWS in that it checks neither tokens nor payloads: any text is a token.
func TestOverMoto(t *testing.T) {
	endpoint := os.Getenv("BLINDPOST_SNS_ENDPOINT")
	if endpoint == "" {
		t.Fatal("BLINDPOST_SNS_ENDPOINT is not set: run make test-emulators")
	}
	client := awssns.New(awssns.Options{
		Region: "eu-central-1", BaseEndpoint: &endpoint, Credentials: credentials.NewStaticCredentialsProvider("test", "test", ""),
	})
	for _, tt := range []struct {
		name string
		// before changes the endpoint that the first push has created, before the second push.
		before func(t *testing.T, s *elsewhere)
		gone   bool
		made   bool // the second push must create a new endpoint
	}{
		{"again", func(*testing.T, *elsewhere) {}, false, false},
		{"deleted", func(t *testing.T, s *elsewhere) { s.remove(t) }, false, true},
		{"dead", func(t *testing.T, s *elsewhere) { s.set(t, map[string]string{"Enabled": "false"}) }, true, false},
		{"disabled with another token", func(t *testing.T, s *elsewhere) { s.set(t, map[string]string{"Enabled": "false", "Token": "another"}) }, false, false},
		{"with attributes of someone else, of a new process", func(t *testing.T, s *elsewhere) {
			s.set(t, map[string]string{"CustomUserData": "someone"})
			s.restart(t)
		}, false, false},
		{"disabled, of a new process", func(t *testing.T, s *elsewhere) {
			s.set(t, map[string]string{"Enabled": "false"})
			s.restart(t)
		}, true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			app, err := client.CreatePlatformApplication(t.Context(), &awssns.CreatePlatformApplicationInput{
				Name: aws.String(strings.Map(letters, t.Name())), Platform: aws.String("GCM"), Attributes: map[string]string{"PlatformCredential": "key"},
			})
			if err != nil {
				t.Fatal(err)
			}
			s := &elsewhere{client: client, app: *app.PlatformApplicationArn}
			s.restart(t)
			if err := s.Send(t.Context(), android()); err != nil {
				t.Fatal(err)
			}
			first := s.only(t)
			tt.before(t, s)
			err = s.Send(t.Context(), android())
			if tt.gone != errors.Is(err, push.ErrTokenGone) || (!tt.gone && err != nil) {
				t.Fatalf("Send: error is %v; want ErrTokenGone: %t, else success", err, tt.gone)
			}
			if tt.gone {
				if all := s.all(t); len(all) != 0 {
					t.Errorf("the endpoint of a dead token is left: %v", all)
				}
				// A phone that comes back with the token has an endpoint again.
				if err := s.Send(t.Context(), android()); err != nil {
					t.Fatal(err)
				}
			}
			if now := s.only(t); (now != first) != (tt.made || tt.gone) {
				t.Errorf("the endpoint was %s and is %s; want a new one: %t", first, now, tt.made || tt.gone)
			}
			got, err := client.GetEndpointAttributes(t.Context(), &awssns.GetEndpointAttributesInput{EndpointArn: aws.String(s.only(t))})
			if err != nil || got.Attributes["Token"] != token || !strings.EqualFold(got.Attributes["Enabled"], "true") {
				t.Errorf("GetEndpointAttributes: %v, %v; want an enabled endpoint with our token", got, err)
			}
			if err := (push.ByPlatform{push.Android: s.Sender}).Forget(t.Context(), push.Android, token); err != nil || len(s.all(t)) != 0 {
				t.Errorf("what is forgotten is left: %v, %v", s.all(t), err)
			}
		})
	}
}

func letters(r rune) rune {
	if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') {
		return r
	}
	return '-'
}

// elsewhere is a Sender that uses moto, with helpers that inspect and change its endpoints behind its back.
type elsewhere struct {
	*sns.Sender
	client *awssns.Client
	app    string
}

// restart replaces the Sender with a new one, whose endpoint cache is empty.
func (s *elsewhere) restart(t *testing.T) {
	t.Helper()
	var err error
	s.Sender, err = sns.New(func(context.Context) (sns.API, error) { return s.client, nil }, sns.Options{Android: s.app})
	if err != nil {
		t.Fatal(err)
	}
}

func (s *elsewhere) all(t *testing.T) (arns []string) {
	t.Helper()
	out, err := s.client.ListEndpointsByPlatformApplication(t.Context(), &awssns.ListEndpointsByPlatformApplicationInput{PlatformApplicationArn: &s.app})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range out.Endpoints {
		arns = append(arns, *e.EndpointArn)
	}
	return arns
}

func (s *elsewhere) only(t *testing.T) string {
	t.Helper()
	all := s.all(t)
	if len(all) != 1 {
		t.Fatalf("there are %d endpoints: %v; want 1", len(all), all)
	}
	return all[0]
}

func (s *elsewhere) set(t *testing.T, attributes map[string]string) {
	t.Helper()
	if _, err := s.client.SetEndpointAttributes(t.Context(), &awssns.SetEndpointAttributesInput{EndpointArn: aws.String(s.only(t)), Attributes: attributes}); err != nil {
		t.Fatal(err)
	}
}

func (s *elsewhere) remove(t *testing.T) {
	t.Helper()
	if _, err := s.client.DeleteEndpoint(t.Context(), &awssns.DeleteEndpointInput{EndpointArn: aws.String(s.only(t))}); err != nil {
		t.Fatal(err)
	}
}
