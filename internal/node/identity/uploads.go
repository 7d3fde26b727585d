package identity

import "time"

// UploadAges records how long an upload has to complete, under the current setting and under
// earlier settings. The history matters because raising the setting does not bring back chunks that
// were freed under a shorter age.
type UploadAges struct {
	Age   time.Duration `json:"age,omitempty"`   // current setting; < 0 = unlimited, 0 = unknown
	Least time.Duration `json:"least,omitempty"` // shortest age that applied to uploads begun before Until; 0 = Age
	Until int64         `json:"until,omitempty"` // Unix nanoseconds
}

// Next returns the UploadAges that apply after a node start, given the start time and the configured
// age.
func (a UploadAges) Next(age time.Duration, now int64) UploadAges {
	if a.Age > 0 && (age < 0 || age > a.Age) {
		if a.Least == 0 || a.Age < a.Least {
			a.Least = a.Age
		}
		a.Until = now
	}
	a.Age = age
	return a
}

// Of returns the age limit for an upload with the given start time. A negative result means unlimited.
func (a UploadAges) Of(began int64) time.Duration {
	if a.Least > 0 && began < a.Until && (a.Age < 0 || a.Least < a.Age) {
		return a.Least
	}
	return a.Age
}
