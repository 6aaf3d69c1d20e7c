package main

import (
	"bytes"
	_ "embed" // for the layout
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

const home = "README.md"

var (
	//go:embed layout.html
	layoutText string
	layout     = template.Must(template.New("").Parse(layoutText))
	markdown   = parser.New(parser.WithExtensions(extension.NewTableParser()))
	renderer   = html.New(html.WithExtensions(extension.NewTableHTMLRenderer()))
	notInID    = regexp.MustCompile(`[^\pL\pN _-]`)
	// scrollable lets a keyboard reach what may be wider than the screen.
	scrollable = strings.NewReplacer("<pre>", `<pre tabindex="0">`, "<table>", `<table tabindex="0">`)
)

// site is the README and all that links lead to from there, source files included.
type site struct {
	tree    fs.FS
	files   map[string][]byte
	anchors map[string]bool   // as FILE#ID
	wanted  map[string]string // the anchors that links name, each with a page that does
}

// build returns the files of the site by their names.
func build(tree fs.FS) (map[string][]byte, error) {
	s := site{tree, map[string][]byte{}, map[string]bool{}, map[string]string{}}
	err := s.add(home)
	for anchor, page := range s.wanted {
		if !s.anchors[anchor] {
			err = errors.Join(err, fmt.Errorf("%s: there is no heading %s", page, anchor))
		}
	}
	return s.files, err
}

// published is the name in the site for a file or folder of the tree.
func published(name string) string {
	switch {
	case name == home:
		return "index.html"
	case isPicture(name):
		return name
	}
	return strings.TrimSuffix(name, ".md") + ".html"
}

func isPicture(name string) bool { return path.Ext(name) == ".svg" || path.Ext(name) == ".png" }

func (s site) add(name string) error {
	if _, seen := s.files[published(name)]; seen {
		return nil
	}
	source, err := s.source(name)
	s.files[published(name)] = source
	if err != nil || published(name) == name {
		return err
	}
	page := struct {
		Title, Root string
		Body        template.HTML
	}{Root: strings.Repeat("../", strings.Count(name, "/"))}
	doc := markdown.Parse(source)
	err = ast.Walk(doc, func(n ast.Node, entering bool) (_ ast.WalkStatus, err error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Heading:
			var words strings.Builder
			for _, line := range n.Source() {
				words.WriteString(line.Str(source))
			}
			n.SetAttribute("id", text.NewMultiLineValue(s.anchor(name, words.String()), text.IdentityDecoder))
			if page.Title == "" {
				page.Title = words.String()
			}
		case *ast.Link:
			n.Destination, err = s.follow(name, page.Root, n.Destination.Value(source))
		case *ast.Image:
			n.Destination, err = s.follow(name, page.Root, n.Destination.Value(source))
		}
		return ast.WalkContinue, err
	})
	var body, whole bytes.Buffer
	if err := errors.Join(err, renderer.Render(&body, source, doc)); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	page.Body = template.HTML(scrollable.Replace(body.String()))
	err = layout.Execute(&whole, page)
	s.files[published(name)] = whole.Bytes()
	return err
}

// source reads a page or a picture. It makes a page of any other file, and of a folder.
func (s site) source(name string) ([]byte, error) {
	if entries, err := fs.ReadDir(s.tree, name); err == nil {
		list := fmt.Appendf(nil, "# %s\n\n", name)
		for _, e := range entries {
			list = fmt.Appendf(list, "* [%s](%s)\n", e.Name(), path.Join(path.Base(name), e.Name()))
		}
		return list, nil
	}
	content, err := fs.ReadFile(s.tree, name)
	if err != nil || path.Ext(name) == ".md" || isPicture(name) {
		return content, err
	}
	return fmt.Appendf(nil, "# %s\n\n~~~~~~\n%s\n~~~~~~\n", name, content), nil
}

// anchor gives a heading the id that GitHub gives it, so that links work in both places.
func (s site) anchor(page, heading string) string {
	first := strings.ReplaceAll(notInID.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	id := first
	for n := 1; s.anchors[page+"#"+id]; n++ {
		id = fmt.Sprintf("%s-%d", first, n)
	}
	s.anchors[page+"#"+id] = true
	return id
}

// follow adds the target of a link to the site, and returns the link for the site.
func (s site) follow(page, root, link string) (text.SingleLineValue, error) {
	u, err := url.Parse(link)
	if err != nil || u.IsAbs() {
		return text.NewSingleLineValue(link, text.IdentityDecoder), err
	}
	target := page
	if u.Path != "" {
		target = path.Join(path.Dir(page), u.Path)
		u.Path = root + published(target)
	}
	if u.Fragment != "" {
		s.wanted[target+"#"+u.Fragment] = page
	}
	return text.NewSingleLineValue(u.String(), text.IdentityDecoder), s.add(target)
}
