package credprocess

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"

	"blindpost/internal/test/harness"
)

// appVariable makes the test binary run signInAndAsk.
const appVariable = "CREDPROCESS_TEST_APP"

// prompt asks in a subshell, as a script does that wraps a password manager.
const prompt = `key=$(stty -echo </dev/tty; printf 'Password: ' >/dev/tty; read -r line </dev/tty; stty echo </dev/tty; echo "$line")
echo '{"Version": 1, "AccessKeyId": "'"$key"'", "SecretAccessKey": "test"}'
`

func TestMain(m *testing.M) {
	if os.Getenv(appVariable) != "" {
		signInAndAsk()
		return
	}
	m.Run()
}

// signInAndAsk reads the terminal after the process has had it, as the CDK does. SIGUSR1 ends the wait for the process.
func signInAndAsk() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	fmt.Println(accessKey(ctx))
	fmt.Print("Deploy? ")
	var answer string
	fmt.Scanln(&answer)
	fmt.Println("The answer is", answer)
}

func accessKey(ctx context.Context) (string, error) {
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return "", err
	}
	provider, err := Resolve(ctx, cfg, Profile(cfg))
	if err != nil {
		return "", err
	}
	value, err := provider.Retrieve(ctx)
	return value.AccessKeyID, err
}

func startApp(t *testing.T) *harness.Process {
	home := t.TempDir()
	for name, text := range map[string]string{"prompt": prompt, "config": "[default]\ncredential_process = sh ~/prompt\n"} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = []string{
		appVariable + "=1", "HOME=" + home, "PATH=" + os.Getenv("PATH"), "AWS_CONFIG_FILE=" + filepath.Join(home, "config"),
		"AWS_ENDPOINT_URL=http://127.0.0.1:1", "AWS_EC2_METADATA_DISABLED=true",
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return harness.StartInTerminal(t, cmd)
}

func TestPromptIsAnswered(t *testing.T) {
	app := startApp(t)
	app.Answer("Password:", "typed-key")
	app.Answer("Deploy", "yes")
	app.Ends(0, "typed-key <nil>", "The answer is yes")
}

func TestAbandonedPromptReleasesTheTerminal(t *testing.T) {
	app := startApp(t)
	app.Expect("Password:")
	app.Signal(syscall.SIGUSR1)
	app.Answer("Deploy", "yes")
	const echoed = "Deploy? yes"
	app.Ends(0, "timed out", echoed, "The answer is yes")
}

func TestPSListsThisProcess(t *testing.T) {
	children, err := childrenFromPS()
	if got := children[os.Getppid()]; !slices.Contains(got, os.Getpid()) {
		t.Errorf("childrenFromPS gives the parent the children %v (%v), want %d among them", got, err, os.Getpid())
	}
}
