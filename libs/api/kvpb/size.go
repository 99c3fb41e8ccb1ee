package kvpb

// DataBytes is the size of the fields of variable length: key, value, author and note.
func (x *KeyValue) DataBytes() int {
	if x == nil {
		return 0
	}
	return len(x.Key) + len(x.Value) + len(x.Author) + len(x.Note)
}
