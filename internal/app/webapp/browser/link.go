package browser

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The forms of import and export that link understands. Each begins a line.
var (
	importStatement   = regexp.MustCompile(`^(?:import (?:(\{[^}]*\}|\* as \w+) from )?"([^"]+)"|await import\("([^"]+)"\));`)
	exportDeclaration = regexp.MustCompile(`^export (?:async function|function\*?|class|const) ([\w$]+)`)
)

// link joins a module and all that it imports into one module, so that a browser needs one request instead of a
// round trip for each level of imports. Each imported module becomes a function that returns its exports. That is
// equivalent only without import cycles and with exports that never change, so link refuses all else. The modules
// of the library are left out, and imported from its address.
func link(sources map[string][]byte, entry string, lib library, libAddress string) ([]byte, error) {
	l := newLinker(sources, entry)
	maps.Copy(l.variables, lib.variables)
	if len(lib.variables) > 0 {
		fmt.Fprintf(&l.out, "import { %s } from %q;\n", lib.exports(), libAddress)
	}
	// The entry is written straight to the output, so each of its imports runs where it stands.
	if _, err := l.translate(entry, &l.out); err != nil {
		return nil, err
	}
	return []byte(l.out.String()), nil
}

// library is a file with the modules that two entries have in common, so that a browser fetches them once.
type library struct {
	code      []byte
	variables map[string]string
}

func (lib library) exports() string {
	return strings.Join(slices.Sorted(maps.Values(lib.variables)), ", ")
}

// linkLibrary joins the modules that both entries import, and one further module, into a file with that name.
func linkLibrary(sources map[string][]byte, name, first, second, further string) (library, error) {
	var imported []map[string]string
	for _, entry := range []string{first, second} {
		l := newLinker(sources, entry)
		if _, err := l.translate(entry, &l.out); err != nil {
			return library{}, err
		}
		imported = append(imported, l.variables)
	}
	l := newLinker(sources, name)
	for _, module := range slices.Sorted(maps.Keys(imported[0])) {
		if imported[1][module] == "" && module != further {
			continue
		}
		if _, err := l.define(module); err != nil {
			return library{}, err
		}
	}
	delete(l.variables, name)
	lib := library{variables: l.variables}
	lib.code = fmt.Appendf(nil, "%sexport { %s };\n", &l.out, lib.exports())
	return lib, nil
}

type linker struct {
	sources map[string][]byte
	entry   string
	// variables maps each module to the JavaScript variable that holds its exports. A module's value is "" while
	// it is being translated, which is how define detects an import cycle.
	variables map[string]string
	out       strings.Builder
}

func newLinker(sources map[string][]byte, entry string) *linker {
	return &linker{sources: sources, entry: entry, variables: map[string]string{entry: ""}}
}

// define writes a module to the output after those that it imports, and returns the variable with
// its exports.
func (l *linker) define(name string) (string, error) {
	if variable, known := l.variables[name]; known {
		if variable == "" {
			return "", fmt.Errorf("importing %s makes a cycle", name)
		}
		return variable, nil
	}
	variable := fmt.Sprintf("module$%d", len(l.variables))
	l.variables[name] = ""
	var body strings.Builder
	exports, err := l.translate(name, &body)
	if err != nil {
		return "", err
	}
	l.variables[name] = variable
	fmt.Fprintf(&l.out, "// %s\nconst %s = (() => {\n%sreturn { %s };\n})();\n", name, variable, &body, strings.Join(exports, ", "))
	return variable, nil
}

// translate writes a module's code without its imports and exports, and returns the names that it exports.
func (l *linker) translate(name string, to *strings.Builder) (exports []string, err error) {
	source, ok := l.sources[name]
	if !ok {
		return nil, fmt.Errorf("the module %s is missing", name)
	}
	// The module keeps the address that it would have as a file of its own.
	address := fmt.Sprintf("new URL(%q, import.meta.url).href", strings.Repeat("../", strings.Count(l.entry, "/"))+name)
	for _, line := range codeLines(string(source)) {
		if spansLines(line) {
			return nil, fmt.Errorf("%s: a string, a template or a comment after code must end on its line: %q", name, line)
		}
		match := exportDeclaration.FindStringSubmatch(line)
		if !usesModules(line) || (match != nil && name == lazyModule) {
			to.WriteString(strings.ReplaceAll(line, "import.meta.url", address))
		} else if match != nil {
			exports = append(exports, match[1])
			to.WriteString(strings.ReplaceAll(strings.TrimPrefix(line, "export "), "import.meta.url", address))
		} else if err := l.translateImport(name, line, to); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return exports, nil
}

func (l *linker) translateImport(importer, statement string, to *strings.Builder) error {
	match := importStatement.FindStringSubmatch(statement)
	if match == nil {
		return fmt.Errorf("a module must use only the imports and exports that link.go lists, not %q", statement)
	}
	names := match[1]
	target := match[2] + match[3]
	variable, err := l.define(path.Join(path.Dir(importer), target))
	if err != nil || names == "" {
		return err
	}
	pattern := strings.ReplaceAll(strings.TrimPrefix(names, "* as "), " as ", ": ")
	fmt.Fprintf(to, "const %s = %s;\n", pattern, variable)
	return nil
}

// usesModules reports whether a line has an import or an export. It ignores the import of
// lazyModule, which is linked separately and served beside the page's entry module.
func usesModules(line string) bool {
	line = strings.ReplaceAll(line, `import("./`+path.Base(lazyModule)+`")`, "")
	return strings.HasPrefix(line, "import ") || strings.HasPrefix(line, "export ") || strings.Contains(line, "import(")
}

// codeLines returns the lines of a module without indentation, empty lines and the comments that begin a line.
// An import of several lines counts as one. It would damage a string that spans lines, which translate therefore refuses.
func codeLines(source string) []string {
	var lines []string
	rest := strings.ReplaceAll(source, "\r\n", "\n") // Git on Windows may add them
	for rest != "" {
		text := strings.TrimLeft(rest, " ")
		if strings.HasPrefix(text, "/*") {
			_, rest, _ = strings.Cut(text, "*/")
			continue
		}
		end := "\n"
		if strings.HasPrefix(rest, "import {") {
			end = ";"
		}
		var line string
		line, rest, _ = strings.Cut(rest, end)
		if strings.TrimSpace(line) != "" && !strings.HasPrefix(text, "//") {
			lines = append(lines, strings.TrimLeft(line, " ")+end)
		}
	}
	return lines
}
