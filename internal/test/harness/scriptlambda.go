package harness

import (
	"os"
	"slices"
	"strings"

	"blindpost/shared/settings"
)

// startOnLambda starts a script's relay as the Lambda functions over emulated AWS services. Their data is in memory, so
// the process runs for the whole script, and "relay stop" only makes it unreachable.
func (w *world) startOnLambda(r *scriptRelay) {
	env := append(w.lambdaSettings(r.flags), "BLINDPOST_LISTEN="+r.address, "BLINDPOST_WEB_PUSH_HOSTS="+w.pushes.Host, "BLINDPOST_LOG_LEVEL=debug")
	switch {
	case r.lambda == nil:
		flags := []string{"-control", "-refuse", "0.01"}
		if slices.Contains(r.flags, "-clock") {
			flags = append(flags, "-no-schedule")
		}
		r.lambda = startLambda(w, w.versions.Lambda, w.cert, env, flags, r.log)
		r.lambdaEnv = env
		w.Cleanup(func() { r.end = nil }) // the launcher kills the process
	case slices.Equal(env, r.lambdaEnv):
		r.lambda.control("start")
	default:
		w.Fatalf("the local stack must be started again with the same settings")
	}
	r.end = func(os.Signal) { r.lambda.control("stop") }
}

// lambdaSettings turns the flags of the command relay into variables.
func (w *world) lambdaSettings(flags []string) (env []string) {
	for i := 0; i < len(flags); i++ {
		name, isSetting := strings.CutPrefix(flags[i], "--")
		switch {
		case name == "-clock":
		case name == "-unlimited":
			env = append(env, "BLINDPOST_MESSAGES_PER_MINUTE=0", "BLINDPOST_CONTROL_FRAMES_PER_MINUTE=0")
		case name == "-strict":
			env = append(env, "BLINDPOST_CONTROL_FRAMES_PER_MINUTE=10")
		case isSetting && i+1 < len(flags):
			i++
			env = append(env, settings.Variable(name)+"="+flags[i])
		default:
			w.Fatalf("for the local stack, %s must have the form --NAME VALUE", flags[i])
		}
	}
	return env
}

func (l *Lambda) control(command string) {
	l.t.Helper()
	l.Enter(command)
	l.Expect(`done\n`)
}
