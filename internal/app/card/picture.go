package card

import "encoding/base64"

// Picture is a JPEG or PNG file as a phone gets it, in a block or in a notification. The zero value is no picture.
type Picture struct {
	// Type is image/jpeg or image/png.
	Type string `json:"type"`
	// Data is the file in standard base64. It is a string so that notifications can be compared.
	Data   string `json:"data"`
	Width  int    `json:"width"`
	Height int    `json:"height"`
	// OriginalWidth and OriginalHeight are set if the picture was scaled down.
	OriginalWidth  int `json:"original_width,omitempty"`
	OriginalHeight int `json:"original_height,omitempty"`
}

// IsZero reports whether there is no picture.
func (p Picture) IsZero() bool { return p == Picture{} }

// Size is the length of the file in bytes, rounded up to a multiple of three.
func (p Picture) Size() int { return base64.StdEncoding.DecodedLen(len(p.Data)) }

// HasPicture reports whether a block of the card is a picture.
func (c Card) HasPicture() bool {
	for _, b := range c.Blocks {
		if b.Type == PictureBlock {
			return true
		}
	}
	return false
}
