package bridge

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"blindpost/internal/util/rawjson"
)

// alertTemplates are the values of ?template= that the bridge knows. Both programs send Alertmanager's webhook.
var alertTemplates = []string{"alertmanager", "grafana"}

const (
	resolved = "resolved"
	// maxNames is how many names of alerts a title has.
	maxNames = 3
	// maxLabels is how many labels describe an alert without annotations.
	maxLabels = 1000
)

var errNoWebhook = refuse(codeJSON, "with this template the body must be the JSON of Alertmanager's or Grafana's webhook")

// webhook is the body of Alertmanager's and Grafana's webhooks.
type webhook struct {
	status string
	// alerts is JSON, because only one alert at a time is decoded.
	alerts    string
	truncated int
	// Grafana adds a text of its own, which is all that its older alerting sends.
	title, message, ruleURL string
	// These are JSON, and identify the group. Grafana's older alerting has a ruleID in place of the groupKey.
	groupKey, orgID, ruleID string
	// state is what Grafana's older alerting has in place of the status.
	state string
}

func readWebhook(body string) (hook webhook) {
	for name, value := range rawjson.Members(body) {
		switch strings.ToLower(name) {
		case "status":
			hook.status = rawjson.Text(value)
		case "alerts":
			hook.alerts = value
		case "truncatedalerts":
			hook.truncated, _ = strconv.Atoi(value) // without a number nothing is missing
		case "title":
			hook.title = rawjson.Text(value)
		case "message":
			hook.message = rawjson.Text(value)
		case "groupkey":
			hook.groupKey = value
		case "orgid":
			hook.orgID = value
		case "ruleid":
			hook.ruleID = value
		case "state":
			hook.state = rawjson.Text(value)
		case "ruleurl":
			hook.ruleURL = rawjson.Text(value)
		}
	}
	return hook
}

type alert struct {
	status, generatorURL string
	// labels and annotations are JSON.
	labels, annotations string
}

func readAlert(object string) (a alert) {
	for name, value := range rawjson.Members(object) {
		switch strings.ToLower(name) {
		case "status":
			a.status = rawjson.Text(value)
		case "labels":
			a.labels = value
		case "annotations":
			a.annotations = value
		case "generatorurl":
			a.generatorURL = rawjson.Text(value)
		}
	}
	return a
}

// textOf returns a member that is a string, or "".
func textOf(object, wanted string) (text string) {
	for name, value := range rawjson.Members(object) {
		if name == wanted {
			text = value
		}
	}
	return rawjson.Text(text)
}

// tally has the number and the names of some alerts, for a title.
type tally struct {
	count int
	// names has one more than maxNames, if there are more.
	names []string
}

func (t *tally) add(name string) {
	t.count++
	if len(t.names) <= maxNames && !slices.Contains(t.names, name) {
		t.names = append(t.names, name)
	}
}

// digest is what a message says about the alerts of a webhook.
type digest struct {
	all, firing tally
	critical    bool
	link        string
	text        strings.Builder
}

func (d *digest) add(a alert, groupStatus string) {
	if d.all.count == 0 {
		d.link = a.generatorURL
	} else {
		d.text.WriteString("\n\n")
	}
	d.text.WriteString(a.text(groupStatus))
	name := cmp.Or(textOf(a.labels, "alertname"), "alert")
	d.all.add(name)
	if a.status == resolved {
		return
	}
	if d.firing.count == 0 {
		d.link = cmp.Or(a.generatorURL, d.link) // the title begins with this alert
	}
	d.firing.add(name)
	if strings.EqualFold(textOf(a.labels, "severity"), "critical") {
		d.critical = true
	}
}

// readAlerts makes the message of a webhook. A title, priority or link of the request itself wins.
func (p parameters) readAlerts(body string) *refusal {
	if !json.Valid([]byte(body)) {
		return errNoWebhook
	}
	hook := readWebhook(body)
	var d digest
	for object := range rawjson.Elements(hook.alerts) {
		if object[0] != '{' && object != "null" {
			return errNoWebhook
		}
		d.add(readAlert(object), hook.status)
	}
	switch {
	case d.all.count == 0 && hook.title == "" && hook.message == "":
		return errNoWebhook
	case d.all.count == 0:
		p["title"] = cmp.Or(p["title"], hook.title)
		p["message"] = cmp.Or(plainWebhookText(hook.message), hook.title)
		p["click"] = cmp.Or(p["click"], hook.ruleURL)
		return nil
	}
	if d.critical {
		p["priority"] = cmp.Or(p["priority"], "high")
	}
	if hook.truncated > 0 {
		fmt.Fprintf(&d.text, "\n\nAnd %d more.", hook.truncated)
	}
	p["title"] = cmp.Or(p["title"], d.title(hook))
	p["message"] = d.text.String()
	p["click"] = cmp.Or(p["click"], d.link)
	return nil
}

func (d *digest) title(hook webhook) string {
	title := "Firing: "
	listed := d.all
	if hook.status == resolved {
		title = "Resolved: "
	} else if d.firing.count > 0 {
		listed = d.firing
	}
	title += strings.Join(listed.names[:min(len(listed.names), maxNames)], ", ")
	if len(listed.names) > maxNames {
		title += ", …"
	}
	if count := listed.count + hook.truncated; count > 1 {
		title += fmt.Sprintf(" (%d alerts)", count)
	}
	return title
}

// text describes one alert by its annotations, or else by its labels.
func (a alert) text(groupStatus string) string {
	var lines []string
	for _, name := range []string{"summary", "description", "message"} {
		text := plainWebhookText(strings.TrimSpace(textOf(a.annotations, name)))
		if text != "" && !slices.Contains(lines, text) {
			lines = append(lines, text)
		}
	}
	instance := textOf(a.labels, "instance")
	if len(lines) == 0 {
		lines = a.labelLines()
	} else if !strings.Contains(strings.Join(lines, "\n"), instance) {
		lines = append(lines, "On "+instance)
	}
	if a.status == resolved && groupStatus != resolved {
		return "Resolved: " + strings.Join(lines, "\n")
	}
	return strings.Join(lines, "\n")
}

func (a alert) labelLines() (lines []string) {
	type label struct{ name, value string }
	var labels []label
	more := 0
	for name, value := range rawjson.Members(a.labels) {
		if len(labels) < maxLabels {
			labels = append(labels, label{name, rawjson.Text(value)})
		} else {
			more++
		}
	}
	slices.SortFunc(labels, func(a, b label) int { return strings.Compare(a.name, b.name) })
	for _, l := range labels {
		lines = append(lines, l.name+": "+l.value)
	}
	if more > 0 {
		lines = append(lines, fmt.Sprintf("And %d more labels.", more))
	}
	return lines
}
