package main

import (
	"fmt"
	"html"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
)

// figures is the one place of the results of `make bench`. The plots are drawn from its table.
const figures = "docs/performance.md"

// A bar shows the row of that table whose first cell is row.
type bar struct{ label, row string }

var plots = []struct {
	name, title string
	bars        []bar
}{
	{"messages", "Messages a second (more is better)", []bar{
		{"live, 64 pairs", "live messages/s, 64 pairs"},
		{"live, 1,000 pairs", "live messages/s, 1,000 pairs"},
		{"stored on disk", "stored messages/s, durable, to 512 sleeping phones"},
		{"drained and confirmed", "drained and confirmed messages/s"},
	}},
	{"connections", "Authentications a second (more is better)", []bar{
		{"without TLS", "connections + authentications/s, no TLS"},
		{"with TLS", "connections + authentications/s, TLS"},
	}},
	{"memory", "Bytes for an idle connection (less is better)", []bar{
		{"behind a proxy", "resident bytes per idle connection of 5,000, behind a TLS proxy"},
		{"with TLS", "resident bytes per idle connection, TLS"},
	}},
}

// The measures of a plot, in pixels.
const width, margin, top, step = 480, 16, 56, 48

// drawPlots returns the pictures by their names in the tree. A range is a bar with a pale end,
// and a goal is a mark.
func drawPlots(tree fs.FS) (map[string][]byte, error) {
	page, err := fs.ReadFile(tree, figures)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, p := range plots {
		var rows [][]string
		most := 1
		for _, b := range p.bars {
			row := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(b.row) + ` \| ?([\d,]*) \| (([\d,]*\d)(?: to ([\d,]*\d))?)`).FindStringSubmatch(string(page))
			if row == nil {
				return nil, fmt.Errorf("%s has no figure for %q", figures, b.row)
			}
			rows, most = append(rows, row), max(most, number(row[1]), number(row[3]), number(row[4]))
		}
		length := func(figure string) int { return number(figure) * (width - 2*margin) / most }
		svg := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="14" fill="#1c2423">
<rect width="100%%" height="100%%" rx="8" fill="#f4f2ed"/>
<text x="%[3]d" y="28" font-weight="bold">%[4]s</text>
`, width, top+step*len(rows)-8, margin, html.EscapeString(p.title))
		for i, row := range rows {
			goal, label, y := row[1], p.bars[i].label+": "+row[2], top+step*i
			rect := func(x, y, w, h int, colour string) {
				svg = fmt.Appendf(svg, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"%d\" fill=%q/>\n", margin+x, y, w, h, colour)
			}
			rect(0, y+9, length(row[4]), 14, "#a5d3ce")
			rect(0, y+9, length(row[3]), 14, "#3a948c")
			if goal != "" {
				rect(length(goal)-1, y+5, 2, 22, "#1c2423")
				label += " (goal: " + goal + ")"
			}
			svg = fmt.Appendf(svg, "<text x=\"%d\" y=\"%d\">%s</text>\n", margin, y, html.EscapeString(label))
		}
		files["docs/plots/"+p.name+".svg"] = append(svg, "</svg>\n"...)
	}
	return files, nil
}

// number reads digits with commas; "" is 0.
func number(figure string) int {
	n, _ := strconv.Atoi(strings.ReplaceAll(figure, ",", ""))
	return n
}
