//go:build !noaws

package doctor

import (
	"context"
	"log/slog"
	"time"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/operator"
	"blindpost/internal/aws/stack"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/relay/admin"
	"blindpost/shared/settings"
)

// deployment is what the doctor has to know of a stack of AWS.
type deployment interface {
	Examine(ctx context.Context, limit time.Duration, report func(stack.Finding)) bool
	Addresses() []string
	Output(name string) string
	Resource(name string) string
	Brake(ctx context.Context) (brake.State, error)
	readSweeper(ctx context.Context) sweeperFacts
	chosenSettings(ctx context.Context) (chosenSettings, error)
	ignoredQuotaRules(ctx context.Context) ([]string, error)
	// Admit and Forget change the deployment. Prove calls them, and `doctor --aws` does not.
	Admit(ctx context.Context, id, label string) error
	Forget(ctx context.Context, id string) error
	hasConnections(ctx context.Context, id string) bool
}

// Stack is a deployed relay, as its operator's credentials reach it.
type Stack struct {
	*stack.Deployment
	account awsstack.Account
	// These are nil until they are needed.
	relay     *operator.Stack
	variables map[string]string
}

// OpenStack returns a handle for the named stack. It makes no request.
func OpenStack(account awsstack.Account, name string) *Stack {
	return &Stack{Deployment: stack.New(stack.NewClients(account.Config), name), account: account}
}

// open puts the relay together with the settings of the deployed functions.
func (s *Stack) open(ctx context.Context) (*operator.Stack, error) {
	if s.relay != nil {
		return s.relay, nil
	}
	variables, err := s.readVariables(ctx)
	if err != nil {
		return nil, err
	}
	s.relay, err = operator.Open(s.account.Config, knownVariables(variables), slog.New(slog.DiscardHandler))
	return s.relay, err
}

// readVariables returns the environment of the functions, which it reads once.
func (s *Stack) readVariables(ctx context.Context) (_ map[string]string, err error) {
	if s.variables == nil {
		s.variables, err = s.Variables(ctx)
	}
	return s.variables, err
}

func (s *Stack) chosenSettings(ctx context.Context) (chosenSettings, error) {
	variables, err := s.readVariables(ctx)
	return chosenIn(variables), err
}

// knownVariables leaves out the settings of later versions, so that this program can still verify a newer stack and
// release its brake. `blindpost admin` refuses such a stack, because it changes other people's data by those settings.
func knownVariables(variables map[string]string) map[string]string {
	variables = settings.WithCurrentNames(variables, settings.Variable)
	known := map[string]string{}
	for _, setting := range settings.All(settings.Functions) {
		if value, ok := variables[setting.Variable()]; ok {
			known[setting.Variable()] = value
		}
	}
	return known
}

// Brake reads the state of the spending brake.
func (s *Stack) Brake(ctx context.Context) (brake.State, error) {
	relay, err := s.open(ctx)
	if err != nil {
		return brake.State{}, err
	}
	state, err := relay.Brake(ctx)
	return state, awsstack.Failure("read the spending brake", err)
}

func (s *Stack) ignoredQuotaRules(ctx context.Context) ([]string, error) {
	relay, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := relay.IgnoredQuotaRules(ctx)
	return rules, awsstack.Failure("read the quota rules", err)
}

// LastOffender describes the peer that was last shut out for sending what was refused, or returns "" if there is none.
func (s *Stack) LastOffender(ctx context.Context) (string, error) {
	relay, err := s.open(ctx)
	if err != nil {
		return "", err
	}
	offenders, err := relay.Offenders(ctx)
	if len(offenders) == 0 {
		return "", err
	}
	return offenders[0].String(), nil
}

// ReleaseBrake lifts the brake's throttle.
func (s *Stack) ReleaseBrake(ctx context.Context) error {
	relay, err := s.open(ctx)
	if err != nil {
		return err
	}
	return awsstack.Failure("release the spending brake", relay.ReleaseBrake(ctx))
}

func (s *Stack) admin(ctx context.Context) (*admin.Admin, error) {
	relay, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	return relay.Admin(ctx)
}

// Admit writes an admission into the table.
func (s *Stack) Admit(ctx context.Context, id, label string) error {
	a, err := s.admin(ctx)
	if err != nil {
		return err
	}
	_, err = a.Admit(ctx, admin.Request{ID: id, Label: label})
	return awsstack.Failure("write an admission", err)
}

// Forget deletes a computer's admission, pairings and messages, and closes its connections. If the relay does not know
// the id, the error is [admin.ErrNobody].
func (s *Stack) Forget(ctx context.Context, id string) error {
	a, err := s.admin(ctx)
	if err != nil {
		return err
	}
	_, err = a.Forget(ctx, admin.Request{ID: id})
	return awsstack.Failure("remove "+id, err)
}

// hasConnections reports whether the table lists a connection of a computer or device, or of one of its peers.
func (s *Stack) hasConnections(ctx context.Context, id string) bool {
	a, err := s.admin(ctx)
	if err != nil {
		return false
	}
	group, err := a.Show(ctx, admin.Request{ID: id})
	return err == nil && group.Connections > 0
}
