package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"go.yaml.in/yaml/v4"

	"blindpost/internal/util/textfile"
	"blindpost/shared/settings"
)

// readFile reads a settings file: YAML, a flat map from names to values. It takes a value as it is written, not as YAML
// reads it: 010 and 1:30 stay text.
func readFile(v *settings.Values, name string) error {
	_, err := loadFile(v, name)
	return err
}

// loadFile is readFile that also reports whether the file is blank: without even a comment.
func loadFile(v *settings.Values, name string) (blank bool, _ error) {
	data, err := textfile.Read(name, textfile.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("there is no settings file %s: `blindpost settings` prints one", textfile.Redact(name))
	}
	if err != nil {
		return false, fmt.Errorf("failed to read the settings file: %w", err)
	}
	return len(bytes.TrimSpace(data)) == 0, setFile(v, name, data)
}

func setFile(v *settings.Values, name string, data []byte) error {
	if err := checkDense(name, data); err != nil {
		return err
	}
	root, err := onlyDocument(name, data)
	if root == nil {
		return err
	}
	return setRoot(v, name, root)
}

func setRoot(v *settings.Values, name string, root *yaml.Node) error {
	if root.Kind == yaml.SequenceNode {
		return fmt.Errorf("%s:%d: a list begins here: write the settings as lines \"name: value\", without a dash", name, root.Line)
	}
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("%s:%d: a settings file must consist of lines \"name: value\", with a space after the colon", name, root.Line)
	}
	r := fileReader{name: name, values: v, visited: map[*yaml.Node]bool{}}
	r.setMap(root)
	if r.hasStopped() {
		r.errs = append(r.errs, fmt.Errorf("%s: the rest is not checked", name))
	}
	return errors.Join(r.errs...)
}

const (
	// maxMistakes is how many mistakes of a file are named.
	maxMistakes = 50
	// maxExpanded bounds the values of a file, in bytes. Only aliases can make them longer than the file.
	maxExpanded = 2 * textfile.MaxSettings
)

// fileReader sets the values of one settings file.
type fileReader struct {
	name   string
	values *settings.Values
	// visited has the maps and lists of maps that were read. Each is read once, which also ends cycles.
	visited  map[*yaml.Node]bool
	expanded int
	errs     []error
}

func (r *fileReader) hasStopped() bool {
	return len(r.errs) >= maxMistakes || r.expanded > maxExpanded
}

// setMap sets what a map says, and what the maps that it merges with "<<" say. As YAML defines it, a key of the map itself
// wins over a merged one, and an earlier merged map over a later one.
func (r *fileReader) setMap(m *yaml.Node) {
	if r.visited[m] {
		return
	}
	r.visited[m] = true
	var merged []*yaml.Node
	seen := map[*settings.Setting]int{}
	own := settings.For(settings.Binary, settings.Line)
	for i := 0; i+1 < len(m.Content) && !r.hasStopped(); i += 2 {
		key, value := resolve(m.Content[i]), resolve(m.Content[i+1])
		if key.Value == "<<" {
			merged = append(merged, value)
			continue
		}
		place := fmt.Sprintf("%s:%d: ", r.name, m.Content[i].Line)
		s, err := r.values.Lookup(key.Value)
		var text string
		switch {
		case err != nil:
		case seen[s] > 0:
			err = fmt.Errorf("it is already set on line %d", seen[s])
		case s == settings.Config.It():
			err = errors.New("a settings file cannot name another")
		default:
			seen[s] = m.Content[i].Line
			text, err = r.text(s, value)
		}
		if err != nil {
			r.errs = append(r.errs, fmt.Errorf("%s%.200s: %w", place, key.Value, err))
		} else if err := own.Set(place, settings.Line, key.Value, text); err != nil {
			r.errs = append(r.errs, cmp.Or(badEntry(r.name, key.Value, value), err))
		}
	}
	*r.values = own.Under(*r.values)
	for _, value := range merged {
		r.merge(value)
	}
}

// merge reads the value of a "<<".
func (r *fileReader) merge(value *yaml.Node) {
	others := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		if r.visited[value] {
			return
		}
		r.visited[value] = true
		others = value.Content
	}
	for _, other := range others {
		switch {
		case r.hasStopped():
			return
		case resolve(other).Kind == yaml.MappingNode:
			r.setMap(resolve(other))
		default:
			r.errs = append(r.errs, fmt.Errorf("%s:%d: <<: it must be a map or a list of maps", r.name, other.Line))
		}
	}
}

// text is [fileText] within maxExpanded.
func (r *fileReader) text(s *settings.Setting, value *yaml.Node) (string, error) {
	r.expanded += len(value.Value)
	for _, entry := range value.Content {
		r.expanded += len(resolve(entry).Value) + len(",")
	}
	if r.expanded > maxExpanded {
		return "", fmt.Errorf("with their aliases written out, the values have more than %d MiB", maxExpanded>>20)
	}
	return fileText(s, value)
}

// badEntry is the error about the first entry of a YAML list that is wrong by itself, with the line of that entry.
func badEntry(file, setting string, list *yaml.Node) error {
	scratch := settings.For(settings.Binary, settings.Line)
	for _, entry := range list.Content {
		if err := scratch.Set(fmt.Sprintf("%s:%d: ", file, entry.Line), settings.Line, setting, resolve(entry).Value); err != nil {
			return err
		}
	}
	return nil
}

// resolve is the node that an alias stands for; any other node stands for itself.
func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode && n.Alias != nil {
		return n.Alias
	}
	return n
}

var errSecondDocument = errors.New("a second document begins here: a settings file must have only one")

// onlyDocument is the first document of a file; nil if it is empty. Only empty documents may follow, as after a trailing "---".
func onlyDocument(name string, data []byte) (root *yaml.Node, _ error) {
	d := yaml.NewDecoder(bytes.NewReader(data))
	for first := true; ; first = false {
		var document yaml.Node
		var at *yaml.LoadError
		switch err := d.Decode(&document); {
		case errors.As(err, &at) && at.Mark.Line > 0:
			line, cause := likelyCause(data, at.Mark.Line)
			return nil, fmt.Errorf("%s:%d: settings file is not valid YAML: %s", name, line, cmp.Or(cause, at.Message))
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, fmt.Errorf("%s: settings file is not valid YAML: %w", name, err)
		case len(document.Content) == 0 || document.Content[0].Tag == "!!null":
		case first:
			root = document.Content[0]
		default:
			return nil, fmt.Errorf("%s:%d: %w", name, document.Line, errSecondDocument)
		}
	}
}

// fileText is a value as it is written, or a list of values with commas between them.
func fileText(s *settings.Setting, value *yaml.Node) (string, error) {
	switch {
	case value.Kind == yaml.ScalarNode && value.Tag == "!!null" && s.List: // every entry is commented out
		return "", nil
	case value.Kind == yaml.ScalarNode && value.Tag == "!!null" && value.Value == "~":
		return "", errors.New("it has no value: a ~ by itself is null in YAML, and the home folder is ~/")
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
			return "", fmt.Errorf("it must be one value or a list of values, but the entry on line %d is not a plain value: put it in quotes if it has a space after a colon", one.Line)
		}
		texts = append(texts, one.Value)
	}
	return strings.Join(texts, ","), nil
}
