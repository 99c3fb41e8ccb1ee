package delivery

import (
	"reflect"
	"testing"

	"github.com/kvorum/kvorum/libs/api"
)

func encode(b *Batch, messages ...Message) []byte {
	data := b.Append(nil)
	for _, m := range messages {
		data = m.Append(data)
	}
	return data
}

var (
	batch = &Batch{Stream: 1 << 50, Offset: 300, Size: 7, Following: 8, After: api.Position{Revision: 3, Sub: 1}, Through: api.End(9), Omitted: []string{"kvwatch.a"}, Compacted: true}
	event = Message{"kvwatch.b", AppendHeader(nil, map[string][]string{"Kv-Sub": {"0"}}), []byte("\r\n")}
)

func TestEncoding(t *testing.T) {
	data := encode(batch, event)
	b, messages, err := ParseBatch(data)
	if err != nil || !reflect.DeepEqual(b, batch) || !reflect.DeepEqual(messages, []Message{event}) || string(event.Header) != "NATS/1.0\r\nKv-Sub: 0\r\n\r\n" {
		t.Errorf("got %+v, %q, %v", b, messages, err)
	}
	for name, bad := range map[string][]byte{
		"cut short":     data[:len(data)-1],
		"a request":     encode(batch, Message{Subject: "kvas.root.kv.put.a"}),
		"a second line": encode(batch, Message{Subject: "kvwatch.a\r\nRMSG"}),
		"backwards":     encode(&Batch{After: api.End(2), Through: api.End(1)}),
	} {
		if _, _, err := ParseBatch(bad); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func FuzzParseBatch(f *testing.F) {
	f.Add(encode(batch, event))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, messages, err := ParseBatch(data)
		if err != nil {
			return
		}
		again, same, err := ParseBatch(encode(b, messages...))
		if err != nil || !reflect.DeepEqual(again, b) || !reflect.DeepEqual(same, messages) {
			t.Errorf("%+v became %+v, %v", b, again, err)
		}
	})
}
