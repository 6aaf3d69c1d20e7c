//go:build unix

package hook

import (
	"slices"
	"strings"
	"testing"
)

func TestSetupReplacesAPluginThatOpenCode2Refuses(t *testing.T) {
	h := newHome(t)
	const plugin = ".config/opencode/plugins/blindpost.js"
	h.hook(0, "", "install", "opencode", "--replies", "--hold=false")
	current := h.read(plugin)
	older, _, _ := strings.Cut(current, "export default")
	h.write(plugin, older)
	if plan := PlanFor(h.env(), ""); !slices.Equal(plan.Kept, []string{"OpenCode"}) {
		t.Errorf("the plan for OpenCode 1 is %v, want it to keep the plugin", plan)
	}
	h.write(".config/opencode/service.json", "{}")
	for _, args := range PlanFor(h.env(), "").Commands {
		h.hook(0, "", args[1:]...)
	}
	if got := h.read(plugin); got != current {
		t.Errorf("after the plan for OpenCode 2 the plugin is\n%s\nwant the current one with its flags", got)
	}
}
