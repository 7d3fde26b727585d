package store

import "github.com/foci-store/foci/internal/protocol/record"

// Usage returns the backend's counters of a bucket, or the sum of all buckets if bucket is empty.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (a *readAPI) Usage(bucket string) (record.Usage, error) {
	if err := a.reader.enterUse(); err != nil {
		return record.Usage{}, err
	}
	defer a.reader.leaveUse()
	return a.reader.Index().Usage(bucket)
}

// Usages calls yield, in order, for each bucket that sorts after the given name and has nonzero
// counters, until yield returns false. It fails like [readAPI.Usage].
func (a *readAPI) Usages(startAfter string, yield func(bucket string, u record.Usage) bool) error {
	if err := a.reader.enterUse(); err != nil {
		return err
	}
	defer a.reader.leaveUse()
	return a.reader.Index().Usages(startAfter, yield)
}
