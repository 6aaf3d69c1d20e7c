package config

import (
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/textfile"
	"blindpost/shared/settings"
)

// DataDir reads the setting data-dir alone: from the flag dir, else from the environment, else from the settings file
// (the flag config, or BLINDPOST_CONFIG). A mistake in another setting must not keep an operator from a relay that is
// running. file is the settings file if it was read, else "".
func DataDir(e cli.Env, config, dir string) (folder, file string, err error) {
	v := settings.For(settings.Binary, settings.Line)
	if dir != "" {
		err = v.Set("", settings.Flag, settings.DataDir.Name, dir)
		return settings.DataDir.Of(v), "", err
	}
	err = v.SetEnviron(slices.DeleteFunc(slices.Clone(e.Environ), func(kv string) bool {
		variable, _, _ := strings.Cut(kv, "=")
		name := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(variable, settings.Prefix), "_", "-"))
		return name != settings.Config.Name && !meansDataDir(v, name)
	}))
	if config != "" {
		err = errors.Join(err, v.Set("", settings.Flag, settings.Config.Name, config))
	}
	if err == nil && !v.IsSet(settings.DataDir) && v.IsSet(settings.Config) {
		file = settings.Config.Of(v)
		err = readDataDir(&v, file)
	}
	return settings.DataDir.Of(v), file, err
}

// meansDataDir reports whether a name is data-dir or a misspelling of it. To pass over a misspelling would choose the
// default folder, where another relay may be running.
func meansDataDir(v settings.Values, name string) bool {
	s, err := v.Lookup(name)
	return s == settings.DataDir.It() || (err != nil && strings.HasSuffix(err.Error(), settings.DataDir.Name))
}

func readDataDir(v *settings.Values, file string) error {
	var root *yaml.Node
	data, err := textfile.Read(file, textfile.MaxSettings)
	if err == nil {
		root, err = onlyDocument(file, data)
	}
	if err != nil || root == nil || root.Kind != yaml.MappingNode {
		return readFile(v, file) // says what is wrong with the file as a whole
	}
	keepDataDir(*v, root, map[*yaml.Node]bool{})
	return setRoot(v, file, root)
}

// keepDataDir removes all other settings from a map, and from the maps that it merges.
func keepDataDir(v settings.Values, m *yaml.Node, visited map[*yaml.Node]bool) {
	if m.Kind != yaml.MappingNode || visited[m] {
		return
	}
	visited[m] = true
	var kept []*yaml.Node
	for pair := range slices.Chunk(m.Content, 2) {
		key, value := resolve(pair[0]).Value, resolve(pair[1])
		if key == "<<" || meansDataDir(v, key) {
			kept = append(kept, pair...)
		}
		if key == "<<" && value.Kind == yaml.SequenceNode && !visited[value] {
			visited[value] = true
			for _, merged := range value.Content {
				keepDataDir(v, resolve(merged), visited)
			}
		} else if key == "<<" {
			keepDataDir(v, value, visited)
		}
	}
	m.Content = kept
}
