package bridge

import (
	"regexp"
	"strings"
	"sync"
)

// This file turns Slack's markup into plain text. The app cannot do that, because it must not end an address at a bar,
// which real queries contain.

var (
	// slackEscapes decodes the three characters that Slack requires its senders to escape.
	slackEscapes = strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">")
	// slackLink matches <address|label>. It also takes a next character with which the app would continue the address
	// beyond a closing parenthesis, as in <address|org>/repo.
	slackLink = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`<((?i:https?)://[^\s<>|]+)\|([^<>]*)>([\w/=&%]?)`)
	})
	// escapedLink matches a link without a label that only a sender to Slack would write. Others write <address> too.
	escapedLink = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`<(?i:https?)://[^\s<>]*&amp;[^\s<>]*>`)
	})
)

// plainWebhookText is plainSlackText for a text that need not be meant for Slack. Without Slack's links it stays as it is.
func plainWebhookText(text string) string {
	converted := slackLink().ReplaceAllStringFunc(text, plainSlackLink)
	if converted == text && !escapedLink().MatchString(text) {
		return text
	}
	return slackEscapes.Replace(converted)
}

// plainSlackText writes links as "label (address)". It decodes afterwards, so that an escaped bracket ends no link.
func plainSlackText(text string) string {
	return slackEscapes.Replace(slackLink().ReplaceAllStringFunc(text, plainSlackLink))
}

func plainSlackLink(markup string) string {
	parts := slackLink().FindStringSubmatch(markup)
	address := parts[1]
	label := strings.TrimSpace(parts[2])
	next := parts[3]
	if isRestOfQuery(address, parts[2]) {
		return markup
	}
	if label == "" || label == address {
		return "<" + address + ">" + next
	}
	return strings.TrimSpace(label + " (" + address + ") " + next)
}

// isRestOfQuery tells a bar within a bracketed address, as in <https://host/?q=up{job=~"a|b"}>, from one before a label.
func isRestOfQuery(address, label string) bool {
	_, query, hasQuery := strings.Cut(address, "?")
	if !hasQuery || strings.ContainsAny(label, " \t\n") {
		return false
	}
	opened := strings.Count(query, "(") + strings.Count(query, "{") + strings.Count(query, "[")
	closed := strings.Count(query, ")") + strings.Count(query, "}") + strings.Count(query, "]")
	_, afterAmpersand, _ := strings.Cut(label, "&")
	return opened > closed || strings.Contains(afterAmpersand, "=")
}
