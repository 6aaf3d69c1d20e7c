package browser

import (
	"strings"
	"testing"
)

func TestCompactScriptKeepsTheMeaning(t *testing.T) {
	for source, want := range map[string]string{
		`const a = f(b, { c: 1 }); // why`: `const a=f(b,{c:1});`,
		`f("a, \" // b\\", c);`:            `f("a, \" // b\\",c);`,
		`f(a, 'b, " c', d);`:               `f(a,'b, " c', d);`,
		"f(a, `b, ${c(`, // `)}`);":        "f(a,`b, ${c(`, // `)}`);",
		`a = /[", ] \/\//.test(b);`:        `a=/[", ] \/\//.test(b);`,
		`a = b - -c + +d;`:                 `a=b- -c+ +d;`,
		`a = b + /* c */ +d < !e;`:         `a=b+ +d< !e;`,
		"if (a) {\nf(b,\nc);\n}\ng();":     "if(a){f(b,c);}\ng();",
		"a = `b`; // c;\nd();":             "a=`b`; // c;\nd();",
		"return\na;":                       "return\na;",
		`return/** @type {A} */a;`:         `return a;`,
		`f(/** @type {A} */ (a));`:         `f((a));`,
		`// app/main.js`:                   `// app/main.js`,
	} {
		if got := string(compactScript([]byte(source + "\n"))); strings.TrimSuffix(got, "\n") != want {
			t.Errorf("compactScript(%s) = %s, want %s", source, got, want)
		}
	}
}

func TestLinkRefusesLiteralsThatSpanLines(t *testing.T) {
	for source, wantRefusal := range map[string]bool{
		"a = `first\nthen: https://example.org/x`;": true,
		"a = `first\r\n\r\n  // second`;":           true,
		"a = `${f(\nb)}, c`;":                       true,
		"a = `${f({}, `b`)} \\`\nc`;":               true,
		"f(\"`\", `a\nb`);":                         true,
		"f(/`/, `a\nb`);":                           true,
		"f(a / 2, `b / c\nd`);":                     true,
		"a = \"b\\\n, c\";":                         true,
		"f(); /* see\nhttps://example.org */":       true,
		"a = `it's ${f({ b: `}` })} //`;":           false,
		"a = /[/`]\\/*/.test('`'); // `":            false,
		"f(/* ` */ a / 2, \"/*\");":                 false,
		"/**\n * `\n */\nf();":                      false,
	} {
		_, err := link(sourcesOf("entry.js", source), "entry.js", library{}, "")
		if (err != nil) != wantRefusal {
			t.Errorf("link(%q) returned the error %v, want a refusal: %t", source, err, wantRefusal)
		}
	}
}
