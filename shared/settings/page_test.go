package settings_test

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

const pageFile = "../../docs/relay/settings.md"

var write = flag.Bool("write", false, "write docs/relay/settings.md instead of looking whether it is stale")

var pageHead = strings.ReplaceAll(`# Settings

Every setting of the binary, the Lambda functions and the AWS stack. ´make settings´ generates this page from the
declarations in ´shared/settings´.

A setting has one name. ´mailbox-cap´ is the flag ´--mailbox-cap´ of ´blindpost serve´, the variable
´BLINDPOST_MAILBOX_CAP´, the line ´mailbox-cap: 200´ of a YAML file (´--config´), and the CDK context key
´-c blindpost:mailbox-cap=200´. A flag wins over a variable, and a variable over the file. An empty variable or context
key counts as unset. Durations are written ´30s´, ´168h´ or ´7d´, and sizes ´65536´ or ´64KiB´. Secrets are never
settings: they are in files or in Secrets Manager.

**read by**: *binary* is ´blindpost serve´, *stack* the CDK app, and the others are the Lambda functions, which get
their values from the stack. *all* is every reader but the function ´disconnect´. **reload**: SIGHUP applies a change; other settings need a restart.

A settings file is one YAML document, and may use anchors, aliases and ´<<:´.
`, "´", "`")

func page() []byte {
	var b bytes.Buffer
	b.WriteString(pageHead)
	var group *settings.Group
	for _, s := range settings.All(settings.AllReaders) {
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(&b, "\n## %s\n| setting | value | default | read by | reload | meaning |\n| --- | --- | --- | --- | --- | --- |\n", group.Title)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s |\n", s.Name, value(s), code(s.Default), readers(s), map[bool]string{true: "yes"}[s.Reload], cell(s.Help))
	}
	return b.Bytes()
}

// readers shortens the list that most settings have.
func readers(s *settings.Setting) string {
	if s.Readers == settings.AllReaders&^settings.Disconnect {
		return "all"
	}
	return s.Readers.String()
}

// value is what a value must be.
func value(s *settings.Setting) string {
	switch {
	case s.Min != "":
		return fmt.Sprintf("%s to %s", s.Min, s.Max)
	case s.Unit == "WORD":
		return cell(s.Want)
	case s.Switch:
		return "true, false"
	}
	return strings.ToLower(s.Unit)
}

func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }

// The reference page is what the declarations say.
func TestPage(t *testing.T) {
	if *write {
		if err := os.WriteFile(pageFile, page(), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(pageFile)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, page()) {
		t.Error("docs/relay/settings.md is stale: run `make settings`")
	}
}
