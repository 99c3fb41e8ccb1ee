package replica

import "encoding/binary"

// latencyReport is what a voter sends to each other voter once per interval. It is encoded as its fields in
// this order, each in 8 big-endian bytes. Further bytes are ignored.
type latencyReport struct {
	// Sent is the time on the sender's clock at which the report was sent.
	Sent int64
	// Echo is the Sent field of the newest report that the sender got from the receiver, plus the time since that report arrived.
	// It is 0 if there was no report. The receiver's clock minus Echo is a round-trip time, so reports need no replies.
	Echo int64
	// LastSync is how long the sender's newest sync took.
	LastSync int64
	latencyEstimate
}

func (r latencyReport) encode() []byte {
	data, _ := binary.Append(nil, binary.BigEndian, r) // fails only for types without a fixed size
	return data
}

func decodeLatencyReport(data []byte) (r latencyReport, ok bool) {
	_, err := binary.Decode(data, binary.BigEndian, &r)
	return r, err == nil
}
