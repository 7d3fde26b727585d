package backupplan

import "time"

// Lock describes the object locks on all files that one backup needs.
type Lock struct {
	Backup string `json:"backup"`
	// Mode is "compliance" if all the locks have that mode, and otherwise "governance".
	Mode string `json:"mode"`
	// Until is when the first lock ends, by the store's clock.
	Until time.Time `json:"until"`
}

// DefaultRemoved is [Memo.Unlocked] after the first backup to a bucket that has lost its default retention.
const DefaultRemoved = "the newest backup is not locked, because the bucket's default retention was removed"

// NeverRemoved explains [Report.MayNotDelete].
const NeverRemoved = "the store's key pair may not delete, so old backups are never removed"

// setProtection copies the facts about locks and deletions from a memo.
func (r *Report) setProtection(m *Memo, now time.Time) {
	r.MayNotDelete, r.now = m.MayNotDelete, now
	if m.Lock.Backup == m.Backup {
		r.LockedUntil, r.LockMode = m.Lock.Until, m.Lock.Mode
	}
}

// Protection says until when the newest backup is locked, or returns "" if it has no lock.
func (r *Report) Protection() string {
	if r.LockedUntil.IsZero() {
		return ""
	}
	tense := "is"
	if r.LockedUntil.Before(r.now) {
		tense = "was"
	}
	return "the newest backup " + tense + " locked until " + r.LockedUntil.UTC().Format("2006-01-02 15:04 UTC") + " in " + r.LockMode + " mode"
}

// Remarks returns the lines that follow the report's state in a listing.
func (r *Report) Remarks() (lines []string) {
	for _, line := range []string{r.Reason, r.Protection()} {
		if line != "" {
			lines = append(lines, line)
		}
	}
	if r.MayNotDelete {
		lines = append(lines, NeverRemoved)
	}
	return lines
}
