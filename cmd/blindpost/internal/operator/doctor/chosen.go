//go:build !noaws

package doctor

import (
	"cmp"
	"strconv"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/settings"
)

// chosenSettings has the settings that a stack's functions were given, by name. The others have their defaults.
type chosenSettings map[string]string

// chosenIn finds the settings in the environment of the functions.
func chosenIn(variables map[string]string) chosenSettings {
	variables = settings.WithCurrentNames(variables, settings.Variable)
	chosen := chosenSettings{}
	for _, setting := range settings.All(settings.Functions) {
		chosen[setting.Name] = variables[setting.Variable()]
	}
	return chosen
}

// skaldQuery is what a Skald client must append to API Gateway's address.
func (c chosenSettings) skaldQuery() string { return awsstack.SkaldQuery(c) }

func (c chosenSettings) pathParameter() string {
	return cmp.Or(c[settings.PathParameter.Name], settings.PathParameter.Default)
}

func (c chosenSettings) servesAelos() bool { return awsstack.ServesAelos(c) }

func (c chosenSettings) connectionsPerIP() int {
	limit, _ := strconv.Atoi(cmp.Or(c[settings.ConnectionsPerIP.Name], settings.ConnectionsPerIP.Default)) // 0 makes nobody wait
	return limit
}
