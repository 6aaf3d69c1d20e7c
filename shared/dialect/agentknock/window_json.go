package agentknock

import "strconv"

// A window is stored as JSON, which functions of two versions share during a deployment. An
// exchange reads it seven times and writes it six times, which with encoding/json took a tenth of
// the relay's time. The tags of the types define the form; a test holds this file to them.

func (w *window) encode() []byte {
	b := append(make([]byte, 0, 64+48*len(w.Frames)), '{')
	if len(w.Frames) > 0 {
		b = append(b, `"f":[`...)
		for i := range w.Frames {
			b = append(w.Frames[i].appendTo(b), ',')
		}
		b[len(b)-1] = ']'
	}
	b = appendList(b, "o", w.Queued)
	b = appendFlag(b, "w", w.NormalBlocked)
	b = appendFlag(b, "r", w.OthersBlocked)
	b = appendNumber(b, "a", w.Acked)
	b = appendNumber(b, "p", w.TimedOut)
	b = appendNumber(b, "j", w.Timer)
	b = appendList(b, "k", w.PostedAcks)
	b = appendNumber(b, "q", w.ProbeEnd)
	return append(b, '}')
}

func (o *outstanding) appendTo(b []byte) []byte {
	b = strconv.AppendInt(append(b, `{"t":`...), o.At, 10)
	b = appendWord(b, "i", o.ID)
	b = appendWord(b, "k", string(o.Kind))
	b = appendNumber(b, "c", int64(o.Class))
	b = appendNumber(b, "s", int64(o.Size))
	b = appendFlag(b, "u", o.Unsure)
	b = appendFlag(b, "g", o.Repeat)
	b = appendFlag(b, "l", o.Late)
	b = appendFlag(b, "n", o.Noted)
	b = appendFlag(b, "a", o.Answer)
	return append(b, '}')
}

func (w *window) decode(body []byte) bool {
	s := &scanner{b: body}
	return s.object(func(name string) bool {
		switch name {
		case "f":
			w.Frames = make([]outstanding, 0, len(body)/32+2) // mostly enough, with one to be added
			return s.list('[', ']', func() bool {
				w.Frames = append(w.Frames, outstanding{})
				return w.Frames[len(w.Frames)-1].decode(s)
			})
		case "o":
			return readAny(s, &w.Queued)
		case "w":
			return readFlag(s, &w.NormalBlocked)
		case "r":
			return readFlag(s, &w.OthersBlocked)
		case "a":
			return readNumber(s, &w.Acked)
		case "p":
			return readNumber(s, &w.TimedOut)
		case "j":
			return readNumber(s, &w.Timer)
		case "k":
			return readAny(s, &w.PostedAcks)
		case "q":
			return readNumber(s, &w.ProbeEnd)
		}
		return s.value()
	})
}

func (o *outstanding) decode(s *scanner) bool {
	return s.object(func(name string) bool {
		switch name {
		case "t":
			return readNumber(s, &o.At)
		case "i":
			return readText(s, &o.ID)
		case "k":
			return readText(s, &o.Kind)
		case "c":
			return readNumber(s, &o.Class)
		case "s":
			return readNumber(s, &o.Size)
		case "u":
			return readFlag(s, &o.Unsure)
		case "g":
			return readFlag(s, &o.Repeat)
		case "l":
			return readFlag(s, &o.Late)
		case "n":
			return readFlag(s, &o.Noted)
		case "a":
			return readFlag(s, &o.Answer)
		}
		return s.value()
	})
}
