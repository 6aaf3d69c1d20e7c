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
	if !slackLink().MatchString(text) && !escapedLink().MatchString(text) {
		return text
	}
	return plainSlackText(text)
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
	if label == "" || label == address {
		return "<" + address + ">" + next
	}
	return strings.TrimSpace(label + " (" + address + ") " + next)
}
