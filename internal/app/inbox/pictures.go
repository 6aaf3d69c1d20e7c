package inbox

import "blindpost/internal/app/card"

// featurePictures is named by a phone that shows the picture of a notification.
const featurePictures = "pictures"

// PictureLeftOut is the problem of a notification that goes without its picture. The warning names the phone that
// cannot show it, or else has a Reason.
const PictureLeftOut Problem = "picture_left_out"

// PictureLeftOutText ends the text of a notification that goes without its picture.
const PictureLeftOutText = "(A picture was left out.)"

// WithoutPicture replaces a notification's picture, if it has one, by [PictureLeftOutText].
func (n Notification) WithoutPicture() Notification {
	if n.Picture.IsZero() {
		return n
	}
	n.Picture = card.Picture{}
	if n.Body != "" {
		n.Body += "\n\n"
	}
	n.Body += PictureLeftOutText
	return n
}

// forPush returns the notification without its picture, which the app shows when it is opened.
func (n Notification) forPush() Notification {
	if n.Body == "" && !n.Picture.IsZero() {
		n.Body = "A picture"
	}
	n.Picture = card.Picture{}
	return n
}

// missesPicture reports whether the target is a notification with a picture that its phone cannot show.
func (t *target) missesPicture() bool {
	n := t.call.note
	return n != nil && !n.Picture.IsZero() && !t.phone.has(featurePictures)
}

// leavePictureOut drops the picture of a queued notification, and keeps its text.
func (m *Machine) leavePictureOut(c *Call, reason string) {
	c.note.Notification = c.note.WithoutPicture()
	c.note.size = c.note.textSize
	m.addWarning(c, Warning{Problem: PictureLeftOut, Reason: reason})
}
