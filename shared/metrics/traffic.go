package metrics

import "github.com/prometheus/client_golang/prometheus"

// traffic counts the frames of one dialect and their payload bytes.
type traffic struct{ framesIn, framesOut, bytesIn, bytesOut prometheus.Counter }

func newTraffic(r *prometheus.Registry, dialects *set) *family[*traffic] {
	framesIn := counterVec(r, "frames_received_total", "Frames from peers.", "dialect")
	framesOut := counterVec(r, "frames_sent_total", "Frames to peers.", "dialect")
	bytesIn := counterVec(r, "frame_bytes_received_total", "Payload bytes of frames from peers.", "dialect")
	bytesOut := counterVec(r, "frame_bytes_sent_total", "Payload bytes of frames to peers.", "dialect")
	return newFamily(func(dialect ...string) *traffic {
		return &traffic{framesIn(dialect...), framesOut(dialect...), bytesIn(dialect...), bytesOut(dialect...)}
	}, dialects)
}

func (t *traffic) FrameIn(bytes int) {
	t.framesIn.Inc()
	t.bytesIn.Add(float64(max(0, bytes)))
}

func (t *traffic) FrameOut(bytes int) {
	t.framesOut.Inc()
	t.bytesOut.Add(float64(max(0, bytes)))
}
