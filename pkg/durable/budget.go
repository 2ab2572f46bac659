package durable

// Budget is implemented by master/storage. Its methods are called concurrently.
type Budget interface {
	// Recount forgets all records. The voter calls done once it has passed every existing record to Count.
	Recount() (done func())
	// Count adds to the bytes, and to the number of records, that are stored under a key. Both may be negative.
	Count(key string, bytes, records int64)
	// Admit returns an error with the code DiskFull if the leader must not propose a transaction.
	// stored returns the bytes that a key counts for now.
	Admit(t Txn, stored func(key string) int64) error
}

// StoredBytes returns what the record of a write counts for.
func (w *Write) StoredBytes() int64 {
	if w.Delete {
		return 0
	}
	return int64(len(w.Key) + len(w.Value))
}
