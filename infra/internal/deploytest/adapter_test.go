//go:build others && linux

package deploytest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// breaksStack is a value of web-push-subject for which the adapter gives the function Sweeper a layer that does not exist.
const breaksStack = "mailto:broken@example.org"

// startAdapter serves the emulator to the commands, and changes each template on its way in. So the commands run as they
// do against AWS, and know nothing of what ministack lacks.
func (e *emulator) startAdapter(t *testing.T) {
	t.Helper()
	buckets := s3.NewFromConfig(e.config)
	self, err := os.Executable()
	must(t, err)
	_, err = buckets.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bridgeBucket)})
	must(t, err)
	_, err = buckets.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String(bridgeBucket), Key: aws.String(bridgeKey), Body: strings.NewReader(functionPackage(t, self))})
	must(t, err)

	var ttl atomic.Value // the attribute that the templates name
	forward := e.forward(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has gone
		}
		form, _ := url.ParseQuery(string(body[:min(len(body), 1<<20)]))
		switch action := form.Get("Action"); {
		case action == "CreateStack" || action == "UpdateStack" || action == "CreateChangeSet":
			if a := templateOf(t, buckets, r, form); at(object(a), "Resources", "Message") != nil {
				_, table := a.only(t, "AWS::DynamoDB::Table", "Table")
				ttl.Store(at(table, "TimeToLiveSpecification")["AttributeName"])
				a.adapt(t, e.endpoint, e.front)
				if sweeper := at(object(a), "Resources", "Sweeper", "Properties"); strings.Contains(encode(t, sweeper), breaksStack) {
					sweeper["Layers"] = []any{"arn:aws:lambda:" + region + ":000000000000:layer:missing:1"}
				}
				form.Del("TemplateURL")
				form.Set("TemplateBody", encode(t, a))
				body = []byte(form.Encode())
				r.Header = http.Header{"Content-Type": r.Header["Content-Type"]}
				r.ContentLength = int64(len(body))
				must(t, v4.NewSigner().SignHTTP(r.Context(), owner, r, fmt.Sprintf("%x", sha256.Sum256(body)), "cloudformation", region, time.Now()))
			}
		case strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".DescribeTimeToLive"):
			// Its CloudFormation ignores the table's TimeToLiveSpecification. A second call fails, and changes nothing.
			in := dynamodb.UpdateTimeToLiveInput{TimeToLiveSpecification: &types.TimeToLiveSpecification{AttributeName: aws.String(ttl.Load().(string)), Enabled: aws.Bool(true)}}
			must(t, json.Unmarshal(body, &in))
			_, _ = dynamodb.NewFromConfig(e.config).UpdateTimeToLive(r.Context(), &in)
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	e.adapter = server.URL
}

// templateOf returns the template of a request, which the CDK passes through its bucket; nil if it is not JSON.
func templateOf(t *testing.T, buckets *s3.Client, r *http.Request, form url.Values) (a template) {
	text := []byte(form.Get("TemplateBody"))
	if form.Has("TemplateURL") {
		u, err := url.Parse(form.Get("TemplateURL"))
		must(t, err)
		bucket, key, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
		out, err := buckets.GetObject(r.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		must(t, err)
		defer out.Body.Close()
		text, err = io.ReadAll(out.Body)
		must(t, err)
	}
	_ = json.Unmarshal(text, &a) // the bootstrap stack may be YAML
	return a
}
