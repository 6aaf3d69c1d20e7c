//go:build cdk

package relaystack

import (
	"maps"
	"strings"
	"testing"

	declared "blindpost/shared/settings"
)

func TestNoSettingIsRequired(t *testing.T) {
	for _, context := range []any{nil, map[string]any{}, map[string]any{"edge": true, "@aws-cdk/x:y": 1.0, "blindpost:domain": ""}} {
		s, err := readContext(context)
		if err != nil {
			t.Fatal(err)
		}
		if declared.StackName.Of(s.Values) != "Blindpost" || declared.Edge.Of(s.Values) || declared.BinaryFront.Of(s.Values) || declared.Domain.Of(s.Values) != "" || !declared.DeletionProtection.Of(s.Values) || !declared.PointInTimeRecovery.Of(s.Values) ||
			declared.Alarms.Of(s.Values) != "none" || declared.Dashboard.Of(s.Values) || declared.ThrottleRate.Of(s.Values) != 20 || s.functionSettings("message", sampleAddresses)["max-live-frame"] != "96KiB" || len(s.functionSettings("message", addresses{})) != 3 || retentions[declared.LogRetention.Of(s.Values)] != retentions["14"] {
			t.Errorf("readContext without settings = %+v, want the documented defaults", s)
		}
	}
}

func TestWhatIsRefused(t *testing.T) {
	const cert = "arn:aws:acm:us-east-1:123456789012:certificate/a"
	const roots = "testdata/attestation-roots.pem"
	for _, tt := range []struct {
		name    string
		context map[string]any
		want    string
	}{
		{"typing mistake", map[string]any{"blindpost:deletion-protecton": false}, "blindpost:deletion-protecton: there is no such setting; the nearest is blindpost:deletion-protection"},
		{"list", map[string]any{"blindpost:domain": []any{"a.example"}}, "blindpost:domain: it must be text"},
		{"list of ids", map[string]any{"blindpost:admitted": []any{"aelos/a", "aelos/b"}}, "a list must be one text, with commas between its entries"},
		{"no boolean", map[string]any{"blindpost:edge": "maybe"}, `blindpost:edge "maybe": it must be true or false`},
		{"no number", map[string]any{"blindpost:throttle-rate": "1.5"}, `blindpost:throttle-rate "1.5": it must be a whole number`},
		{"zero", map[string]any{"blindpost:reserved-message": 0.0}, `blindpost:reserved-message "0": it must be from 1 to 10000`},
		{"concurrency of one", map[string]any{"blindpost:max-concurrency-message": 1.0}, `blindpost:max-concurrency-message "1": it must be from 2 to 1000`},
		{"days that CloudWatch lacks", map[string]any{"blindpost:log-retention-days": 15.0}, "it must be 1, 3, 5"},
		{"log level", map[string]any{"blindpost:log-level": "trace"}, "it must be debug, info, warn or error"},
		{"URL for a domain", map[string]any{"blindpost:domain": "https://relay.example.org"}, "it must be a host name"},
		{"domain without certificate", map[string]any{"blindpost:domain": "relay.example.org"}, "needs a blindpost:certificate-arn"},
		{"certificate of the wrong region", map[string]any{"blindpost:domain": "r.example.org", "blindpost:edge": true, "blindpost:certificate-arn": strings.Replace(cert, "us-east-1", "eu-west-1", 1)}, "in us-east-1"},
		{"edge, zone, no certificate", map[string]any{"blindpost:domain": "r.example.org", "blindpost:edge": true, "blindpost:hosted-zone-id": "Z1", "blindpost:hosted-zone-name": "example.org"}, "in us-east-1"},
		{"certificate without domain", map[string]any{"blindpost:certificate-arn": cert}, "requires blindpost:domain"},
		{"half a zone", map[string]any{"blindpost:domain": "r.example.org", "blindpost:certificate-arn": cert, "blindpost:hosted-zone-id": "Z1"}, "must be set together"},
		{"another zone", map[string]any{"blindpost:domain": "r.example.org", "blindpost:hosted-zone-id": "Z1", "blindpost:hosted-zone-name": "ample.org"}, "is not in blindpost:hosted-zone-name"},
		{"iOS by Android", map[string]any{"blindpost:sns-ios-arn": "arn:aws:sns:eu-central-1:123456789012:app/GCM/skald"}, "it must be an ARN of a platform application for APNS"},
		{"wildcard", map[string]any{"blindpost:sns-ios-arn": "arn:aws:sns:eu-central-1:123456789012:app/APNS/*"}, "it must be an ARN of a platform application for APNS"},
		{"size", map[string]any{"blindpost:max-frame": "64KB"}, `blindpost:max-frame "64KB": it must be a number of bytes`},
		{"time without unit", map[string]any{"blindpost:message-ttl": "168"}, `blindpost:message-ttl "168": it must be a time with its unit`},
		{"negative", map[string]any{"blindpost:mailbox-cap": -1.0}, `blindpost:mailbox-cap "-1": it must be a whole number`},
		{"frame of no use", map[string]any{"blindpost:max-frame": "1KiB"}, `blindpost:max-frame "1KiB": it must be from 4KiB`},
		{"window that is too long", map[string]any{"blindpost:pairing-ttl": "700s"}, `blindpost:pairing-ttl "700s": it is longer than blindpost:pairing-ttl-max`},
		{"live frame that is too small", map[string]any{"blindpost:max-live-frame": "32KiB"}, `blindpost:max-live-frame "32KiB": it is smaller than blindpost:max-frame`},
		{"record that is too short", map[string]any{"blindpost:conn-record-ttl": "1h"}, `blindpost:conn-record-ttl "1h": it must be from 2h`},
		{"frame beyond API Gateway", map[string]any{"blindpost:max-frame": "100KiB", "blindpost:max-live-frame": "100KiB"}, `blindpost:max-frame "100KiB": API Gateway carries messages of 128 KB, which in base64 is a frame of 98304 bytes (96 KiB)`},
		{"live frame beyond API Gateway", map[string]any{"blindpost:max-live-frame": "98305"}, `blindpost:max-live-frame "98305": API Gateway carries`},
		{"line break", map[string]any{"blindpost:push-title": "a\nb"}, "it must be a line"},
		{"two ways to tell", map[string]any{"blindpost:alarm-email": "a@b", "blindpost:alarm-topic-arn": "arn:aws:sns:eu-central-1:123456789012:t"}, "are mutually exclusive"},
		{"mail without alarms", map[string]any{"blindpost:alarm-email": "a@b", "blindpost:alarms": "none"}, "require blindpost:alarms"},
		{"alarms", map[string]any{"blindpost:alarms": true}, "it must be none, few or all"},
		{"zone without domain", map[string]any{"blindpost:hosted-zone-id": "Z1", "blindpost:hosted-zone-name": "example.org"}, "requires blindpost:domain"},
		{"front without TLS", map[string]any{"blindpost:fronts": "http://frames.example.org"}, `blindpost:fronts "http://frames.example.org": callback address is not https`},
		{"secret in clear", map[string]any{"blindpost:aelos-secret-arn": "swordfish"}, "blindpost:aelos-secret-arn: it must be the ARN of a secret"},
		{"path of Aelos alone", map[string]any{"blindpost:aelos-path": "/boats"}, "require blindpost:aelos-secret-arn"},
		{"claim without value", map[string]any{"blindpost:aelos-secret-arn": aelosSecret, "blindpost:fronts": "https://frames.example.org", "blindpost:aelos-controller": "scope"}, `blindpost:aelos-controller "scope": `},
		{"a demand that there is not", map[string]any{"blindpost:agentknock-attestation": "on"}, `blindpost:agentknock-attestation "on": it must be off, check or require`},
		{"attestation where nothing is claimed", map[string]any{"blindpost:agentknock-attestation": "check", "blindpost:agentknock-attestation-roots": roots}, "needs blindpost:edge"},
		{"attestation without roots", map[string]any{"blindpost:edge": true, "blindpost:agentknock-attestation": "require"}, `blindpost:agentknock-attestation "require": it needs a file with the roots`},
		{"unused roots", map[string]any{"blindpost:edge": true, "blindpost:agentknock-attestation-roots": roots}, "blindpost:agentknock-attestation: roots are named"},
		{"no roots there", map[string]any{"blindpost:edge": true, "blindpost:agentknock-attestation": "check", "blindpost:agentknock-attestation-roots": "testdata/none.pem"}, "no such file"},
		{"no roots in it", map[string]any{"blindpost:edge": true, "blindpost:agentknock-attestation": "check", "blindpost:agentknock-attestation-roots": "../README.md"}, "there is no certificate"},
		{"binary domain alone", map[string]any{"blindpost:binary-domain": "frames.example.org"}, "requires blindpost:binary-front"},
		{"binary front without a name", map[string]any{"blindpost:binary-front": true}, "needs a blindpost:binary-domain"},
		{"binary front in another zone", binary("hosted-zone", "example.com"), "blindpost:binary-domain is not in"},
		{"two fronts of one name", binary("same", "frames.example.org"), "cannot be the same name"},
		{"machine of another processor", binary("machine", "t3.nano"), "it must be t4g.nano, t4g.micro"},
		{"frame beyond a call", binary("", "5MiB"), "it must be at most 4669440 bytes"},
		{"paths", binary("paths", "some"), "it must be aelos or all"},
		{"ARN for a table", map[string]any{"blindpost:table-name": "arn:aws:dynamodb:eu-central-1:123456789012:table/t"}, "it must be a name of a table"},
		{"quote in the path parameter", map[string]any{"blindpost:path-parameter": "a'b"}, `blindpost:path-parameter "a'b": it must be a letter`},
		{"path with a query", map[string]any{"blindpost:default-path": "/v1?x"}, "it must be a path"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := readContext(tt.context); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("readContext = %v\nwant an error with %s", err, tt.want)
			}
		})
	}
}

// binary returns the context of a binary front with one setting changed.
func binary(change string, value any) map[string]any {
	c := map[string]any{"blindpost:binary-front": true, "blindpost:binary-domain": "frames.example.org"}
	switch change {
	case "":
		c["blindpost:max-live-frame"] = value
	case "same":
		c["blindpost:domain"] = value
		c["blindpost:certificate-arn"] = "arn:aws:acm:us-east-1:123456789012:certificate/a"
	case "hosted-zone":
		c["blindpost:hosted-zone-id"] = "Z1"
		c["blindpost:hosted-zone-name"] = value
	default:
		c["blindpost:binary-"+change] = value
	}
	return c
}

// A binary front allows frames that are too large for API Gateway.
func TestLargeFramesWithABinaryFront(t *testing.T) {
	c := binary("paths", "all")
	c["blindpost:max-live-frame"] = "1MiB"
	s, err := readContext(c)
	if err != nil || s.functionSettings("message", sampleAddresses)["max-live-frame"] != "1MiB" {
		t.Errorf("readContext = %v, %v, want max-live-frame 1MiB", s, err)
	}
	delete(c, "blindpost:max-live-frame")
	if s, err = readContext(c); err != nil || s.functionSettings("message", sampleAddresses)["max-live-frame"] != "" {
		t.Errorf("readContext = %v, %v, want max-live-frame left to the functions' default", s, err)
	}
}

// One error lists every problem, each of them once.
func TestAllThatIsWrong(t *testing.T) {
	_, err := readContext(map[string]any{"blindpost:pairing-ttl": "700s", "blindpost:alarms": "none", "blindpost:alarm-email": "a@b"})
	if err == nil || strings.Count(err.Error(), "longer than") != 1 || !strings.Contains(err.Error(), "alarm-email") {
		t.Errorf("readContext = %v, want pairing-ttl reported once, and alarm-email", err)
	}
}

func TestEachSettingIsTested(t *testing.T) {
	left := maps.Clone(everything)
	maps.Copy(left, direct) // which excludes SNS
	maps.Copy(left, directFCM)
	maps.Copy(left, forSAM)
	maps.Copy(left, withControl)
	maps.Copy(left, variants["public"])
	maps.Copy(left, otherPathParameter)
	delete(left, "@aws-cdk/some:flag")
	for _, k := range declared.All(declared.Stack) {
		key := contextKey(k.Name)
		if _, ok := left[key]; !ok && k.Name != "alarm-topic-arn" && k.Name != "table-name" {
			t.Errorf("add the setting %s to the list everything in infra/relaystack/main_test.go, with a value other than its default", k.Name)
		}
		delete(left, key)
	}
	if len(left) != 0 {
		t.Errorf("the tests set unknown settings: %v", left)
	}
}

// retentions has an entry for each value that log-retention-days accepts.
func TestRetentions(t *testing.T) {
	for days := range retentions {
		if _, err := declared.LogRetention.Value(days); err != nil {
			t.Errorf("LogRetention.Value(%s) = %v, want no error", days, err)
		}
	}
	if n := strings.Count(declared.LogRetention.Want, ",") + 2; n != len(retentions) {
		t.Errorf("the setting accepts %d values, but retentions has %d", n, len(retentions))
	}
}

func TestAelosNeedsNoEdge(t *testing.T) {
	tm := synth(t, "Aelos without edge", map[string]any{"blindpost:aelos-secret-arn": aelosSecret}).template
	if got := tm.outputs["AelosClients"]; !strings.Contains(got, "?p=/v1/aelos") {
		t.Errorf("AelosClients = %q, want the address with its query", got)
	}
}

func TestTooLittleReservedConcurrencyIsAWarning(t *testing.T) {
	for reserved, want := range map[string]int{"": 0, "3": 1, "4": 0} {
		if got := readKeys(t, map[string]string{"reserved-message": reserved}).warnings; len(got) != want {
			t.Errorf("the warnings for reserved-message=%s are %q, want %d", reserved, got, want)
		}
	}
}
