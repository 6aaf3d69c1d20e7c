package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"go.yaml.in/yaml/v4"

	"blindpost/shared/settings"
)

// maxSettingsFile is the largest settings file that is read.
const maxSettingsFile = 1 << 20

// readFile reads a settings file: YAML, a flat map from names to values. It takes a value as it is written, not as YAML
// reads it: 010 and 1:30 are no numbers.
func readFile(v *settings.Values, name string) error {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("there is no settings file %s: `blindpost settings` prints one", name)
	}
	if err != nil {
		return fmt.Errorf("failed to read the settings file: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSettingsFile+1))
	if err != nil {
		return fmt.Errorf("failed to read the settings file: %w", err)
	}
	if len(data) > maxSettingsFile {
		return fmt.Errorf("%s: settings file is larger than %d bytes", name, maxSettingsFile)
	}
	return setFile(v, name, data)
}

func setFile(v *settings.Values, name string, data []byte) error {
	root, err := onlyDocument(name, data)
	if root == nil {
		return err
	}
	if root.Kind == yaml.SequenceNode {
		return fmt.Errorf("%s:%d: a list begins here: write the settings as lines \"name: value\", without a dash", name, root.Line)
	}
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("%s:%d: settings file must be lines \"name: value\"", name, root.Line)
	}
	return setMap(v, name, root, map[*yaml.Node]bool{})
}

// setMap sets what a map says, and what the maps that it merges with "<<" say. As YAML defines it, a key of the map itself
// wins over a merged one, and an earlier merged map over a later one. Each map is read once, which also ends cycles.
func setMap(v *settings.Values, name string, m *yaml.Node, visited map[*yaml.Node]bool) error {
	if visited[m] {
		return nil
	}
	visited[m] = true
	var errs []error
	var merged []*yaml.Node
	seen := map[*settings.Setting]int{}
	own := settings.For(settings.Binary, settings.Line)
	for i := 0; i+1 < len(m.Content); i += 2 {
		key, value := resolve(m.Content[i]), resolve(m.Content[i+1])
		if key.Value == "<<" && value.Kind == yaml.SequenceNode {
			merged = append(merged, value.Content...)
			continue
		} else if key.Value == "<<" {
			merged = append(merged, value)
			continue
		}
		place := fmt.Sprintf("%s:%d: ", name, m.Content[i].Line)
		s, err := v.Lookup(key.Value)
		var text string
		switch {
		case err != nil:
		case seen[s] > 0:
			err = fmt.Errorf("it is set already, in line %d", seen[s])
		case s == settings.Config.It():
			err = errors.New("a settings file cannot name another")
		default:
			seen[s] = m.Content[i].Line
			text, err = fileText(s, value)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s%s: %w", place, key.Value, err))
		} else {
			errs = append(errs, own.Set(place, settings.Line, key.Value, text))
		}
	}
	*v = own.Under(*v)
	for _, other := range merged {
		if resolve(other).Kind != yaml.MappingNode {
			errs = append(errs, fmt.Errorf("%s:%d: <<: it must be a map or a list of maps", name, other.Line))
		} else {
			errs = append(errs, setMap(v, name, resolve(other), visited))
		}
	}
	return errors.Join(errs...)
}

// resolve is the node that an alias stands for; any other node stands for itself.
func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode && n.Alias != nil {
		return n.Alias
	}
	return n
}

// onlyDocument is the first document of a file; nil if it is empty. Only empty documents may follow, as after a trailing "---".
func onlyDocument(name string, data []byte) (root *yaml.Node, _ error) {
	d := yaml.NewDecoder(bytes.NewReader(data))
	for first := true; ; first = false {
		var document yaml.Node
		var at *yaml.LoadError
		switch err := d.Decode(&document); {
		case errors.As(err, &at) && at.Mark.Line > 0:
			return nil, fmt.Errorf("%s:%d: settings file is no YAML: %s", name, at.Mark.Line, at.Message)
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, fmt.Errorf("%s: settings file is no YAML: %w", name, err)
		case len(document.Content) == 0 || document.Content[0].Tag == "!!null":
		case first:
			root = document.Content[0]
		default:
			return nil, fmt.Errorf("%s:%d: a second document begins here: a settings file has one", name, document.Line)
		}
	}
}

// fileText is a value as it is written, or a list of values with commas between them.
func fileText(s *settings.Setting, value *yaml.Node) (string, error) {
	switch {
	case value.Kind == yaml.ScalarNode && value.Tag == "!!null":
		return "", errors.New("it has no value")
	case value.Kind == yaml.ScalarNode:
		return value.Value, nil
	case value.Kind != yaml.SequenceNode:
		return "", errors.New("it must be one value or a list of values")
	case !s.List:
		return "", errors.New("it takes one value, not a list")
	}
	var texts []string
	for _, one := range value.Content {
		if one = resolve(one); one.Kind != yaml.ScalarNode {
			return "", errors.New("it must be one value or a list of values")
		}
		texts = append(texts, one.Value)
	}
	return strings.Join(texts, ","), nil
}
