package browser

import "testing"

func TestCompactScriptKeepsTheMeaning(t *testing.T) {
	for source, want := range map[string]string{
		`const a = f(b, { c: 1 }); // why`: `const a=f(b,{c:1});`,
		`f("a, \" // b\\", c);`:            `f("a, \" // b\\",c);`,
		`f(a, 'b, " c', d);`:               `f(a,'b, " c', d);`,
		"f(a, `b, ${c(`, // `)}`);":        "f(a,`b, ${c(`, // `)}`);",
		`a = /[", ] \/\//.test(b);`:        `a=/[", ] \/\//.test(b);`,
		`a = b - -c + +d;`:                 `a=b - -c + +d;`,
		`return/** @type {A} */a;`:         `return a;`,
		`f(/** @type {A} */ (a));`:         `f((a));`,
		`// app/main.js`:                   `// app/main.js`,
	} {
		if got := string(compactScript([]byte(source + "\n"))); got != want+"\n" {
			t.Errorf("%s became %s", source, got)
		}
	}
}
