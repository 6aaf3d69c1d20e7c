package ask

import (
	"cmp"
	"context"
	"io"

	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/mailtext"
)

// readMail copies standard input to raw, and parses it on the way, so that a mail of any size takes little memory. It
// returns nil for a mail that cannot be parsed.
func (c *notifyCommand) readMail(ctx context.Context, raw io.Writer) (*mailtext.Mail, error) {
	var mail mailtext.Mail
	parsed := make(chan error, 1)
	reader, writer := io.Pipe()
	go func() {
		var err error
		mail, err = mailtext.Read(reader, c.Charset())
		_, _ = io.Copy(io.Discard, reader) // raw needs the rest too
		parsed <- err
	}()
	err := askcmd.CopyInput(ctx, io.MultiWriter(raw, writer), c.Env.Stdin)
	_ = writer.Close()
	if err != nil {
		return nil, err
	}
	reason := <-parsed
	if reason == nil {
		return &mail, nil
	}
	c.WarnEncoding("the mail", "is treated as plain text, because "+reason.Error())
	return nil, nil
}

// useMail makes the subject the title, and returns the text. --title replaces the subject, in which cron shows
// the command.
func (c *notifyCommand) useMail(mail mailtext.Mail) string {
	c.WarnEncoding("the mail", mail.Doubt)
	c.inputCut = mail.Cut
	c.notification.Title = cmp.Or(c.notification.Title, mail.Subject)
	if c.skipEmpty {
		return mail.Text
	}
	return cmp.Or(mail.Text, "(no text)")
}
