//go:build long && unix

package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	"blindpost/shared/settings"
)

func (tr tree) function(t *testing.T, name string) string {
	t.Helper()
	return tr.build(t, "./functions/"+localaws.Names[name], "-tags=lambda.norpc")
}

// deployment is the compiled functions over emulators of AWS, and the site of their front.
type deployment struct {
	*localaws.Stack
	*site
	log   *transcript.Log
	flags []string // of the front
	env   []string // of the functions
}

// deploy gives the functions the variables that a release knows.
func deploy(t *testing.T, r release) *deployment {
	dynamo := must(localaws.StartDynamo(current.dir))
	t.Cleanup(dynamo.Close)
	d, callback := &deployment{site: newSite(t), log: &transcript.Log{}}, port.Reserve(t)
	d.Stack = must(localaws.Open(localaws.Options{
		Dynamo: dynamo, Fronts: "http://" + callback, SecretFile: d.secret, Log: d.log, Env: []string{"BLINDPOST_CONNECTIONS_PER_IP=0"},
		JobsQueue: true, JobsVisibility: 2 * time.Second, JobsAttempts: 1000, SweepEvery: time.Hour,
	}))
	t.Cleanup(d.Close)
	d.flags = []string{"--lambda", d.Lambda.URL, "--lambda-ingress", d.IngressURL, "--callback-listen", callback, "--callback-secret-file", d.secret}
	for _, v := range d.Environment {
		if r.isBefore("v0.1.0") {
			if strings.HasPrefix(v, "BLINDPOST_ADMISSION=") {
				continue
			}
			v = strings.Replace(v, "_CALLBACK_SECRET_FILE=", "_FRONT_SECRET_FILE=", 1)
		}
		d.env = append(d.env, v)
	}
	return d
}

// update replaces the code of functions, and sets their environment to d.env.
func (d *deployment) update(t *testing.T, tr tree, names ...string) {
	for _, name := range names {
		d.Lambda.Add(localaws.FunctionSpec{Name: name, Binary: tr.function(t, name), Env: d.env, Timeout: patience, Processes: 4})
	}
}

// The functions of a release leave items in DynamoDB and jobs in SQS, and these functions go on with them.
func TestCompatDynamoDB(t *testing.T) {
	eachRelease(t, sinceFirst, func(t *testing.T, r release, _ tree) { wantNone(t, dynamoBreaks(t, r, func(*deployment) {})) })
}

func TestCompatDynamoDBPlanted(t *testing.T) {
	t.Parallel()
	elsewhere := func(d *deployment) { // the new code looks for its items in another place
		other := deploy(t, newest)
		for i, v := range d.env {
			if strings.HasPrefix(v, "BLINDPOST_TABLE=") || strings.HasPrefix(v, "AWS_ENDPOINT_URL_DYNAMODB=") {
				d.env[i] = other.env[i]
			}
		}
	}
	wantBreaks(t, dynamoBreaks(t, newest, elsewhere), "are done and none has pushed")
}

func dynamoBreaks(t *testing.T, r release, plant func(*deployment)) []string {
	old := r.checkout(t)
	d := deploy(t, r)
	for name := range localaws.Names { // built now, so that no job or connection waits for a compiler
		current.function(t, name)
	}
	before, after := old.binary(t), current.binary(t)
	d.update(t, old, "Connect", "Message", "Disconnect")
	d.Lambda.Fail(func(name string, _ []byte) localaws.Fault {
		return localaws.Fault{Throttle: name == "Sweeper", Kill: -1} // jobs stay in their queue
	})
	var p peers
	if breaks := breaksOf(t, func(t testing.TB) {
		p = d.peers(t)
		d.serve(t, before, d.flags...)
		p.skaldBefore()
		p.knockBefore()
	}); breaks != nil {
		return breaks
	}
	pushWaits := func() bool {
		return slices.ContainsFunc(d.Queues.Bodies(d.Jobs), func(body string) bool { return strings.Contains(body, `"kind":"push"`) })
	}
	if !pushWaits() {
		t.Fatal("the release has queued no push")
	}

	d.env = slices.Clone(d.Environment) // a deployment sets the variables along with the code
	plant(d)
	d.update(t, current, "Connect", "Message", "Disconnect", "Sweeper")
	d.Lambda.Fail(nil)
	return breaksOf(t, func(t testing.TB) {
		p.TB = t
		pushed := func() bool {
			return slices.ContainsFunc(d.Pushes(), func(p localaws.Push) bool { return p.Token == pushToken })
		}
		harness.Eventually(t, "the queued pushes to run", func() bool { return pushed() || !pushWaits() })
		if !pushed() {
			t.Fatalf("the queued pushes are done and none has pushed:\n%s", problems(d.log))
		}
		d.serve(t, after, d.flags...)
		p.skaldAfter()
		p.knockAfter()
	})
}

// These functions list, renew and cancel an alarm that those of a release have left in DynamoDB.
func TestCompatDynamoDBAlarms(t *testing.T) {
	eachUpgrade(t, sinceAlarms, func(t *testing.T, r release, old, now string) {
		functions := slices.Collect(maps.Keys(localaws.Names))
		for _, name := range functions { // built now, so that no connection waits for a compiler
			current.function(t, name)
		}
		d := deploy(t, r)
		d.update(t, r.checkout(t), functions...)
		wantNone(t, computerBreaksAt(t, d.site, old, func(c *computer) {
			d.serve(c, old, d.flags...)
			c.pair(harness.PhoneOptions{})
			c.start("expect", "nas", "--within", "1h").Ends(0)
			c.start("expect", "scrub", "--within", "8d").Ends(0)
			c.start("daemon", "stop").Ends(0)

			d.update(t, current, functions...)
			c.binary = now
			c.wantJSON(c.start("expect", "--list", "--json"), `{"alarms":[{"name":"nas","phones":["pocket"]},{"name":"scrub"}]}`)
			c.start("expect", "nas", "--within", "2h").Ends(0)
			c.start("expect", "--cancel", "scrub").Ends(0)
			c.wantJSON(c.start("expect", "--list", "--json"), `{"alarms":[{"name":"nas","within_seconds":7200}]}`)
		}))
	})
}

func problems(log *transcript.Log) string {
	lines := slices.DeleteFunc(strings.Split(log.String(), "\n"), func(line string) bool {
		return strings.Contains(line, `"DEBUG"`) || strings.Contains(line, `"INFO"`) || strings.Contains(line, `"_aws"`)
	})
	return strings.Join(lines[max(0, len(lines)-10):], "\n")
}

// The functions start with each variable that those of the newest release read.
func TestCompatSettingsOfFunctions(t *testing.T) {
	old := only(t, newest)
	variables := declared(t, old, "Functions")
	atLeast(t, 50, len(variables), "variables")
	wantNone(t, variableBreaks(t, variables))
}

func TestCompatSettingsOfFunctionsPlanted(t *testing.T) {
	t.Parallel()
	variables := map[string]string{"mailbox-cap": "many", "removed": "", "tls-cert": "", "fronts": ""}
	wantBreaks(t, variableBreaks(t, variables), "does not start with the defaults", "BLINDPOST_REMOVED", "BLINDPOST_TLS_CERT")
}

// variableBreaks starts the function message twice: with the defaults written out, and with some value
// for each other variable, which it may refuse for the value but not for the name.
func variableBreaks(t *testing.T, variables map[string]string) (breaks []string) {
	var defaults, others []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if value := variables[name]; value != "" {
			defaults = append(defaults, settings.Variable(name)+"="+value)
		} else {
			others = append(others, settings.Variable(name)+"=1")
		}
	}
	start := func(env ...string) outcome {
		// Its first request to this runtime fails, which ends it.
		return execute(t.TempDir(), append(env, "AWS_LAMBDA_RUNTIME_API="+refuser().Listener.Addr().String(), "AWS_REGION="+localaws.Region,
			"AWS_ENDPOINT_URL="+refuser().URL), current.function(t, "Message"))
	}
	o := start(append(defaults, "BLINDPOST_TABLE=table", "BLINDPOST_JOBS_QUEUE_URL="+refuser().URL+"/1/jobs")...)
	if !strings.Contains(o.stderr, "/runtime/invocation/next") {
		breaks = append(breaks, fmt.Sprintf("a function does not start with the defaults written out: %s", o))
	}
	return append(breaks, unknownVariables(start(others...))...)
}
