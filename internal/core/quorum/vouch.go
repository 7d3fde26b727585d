package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// In a bucket with object lock, every replica checks a new record against its lock record. A writer inside a storage node
// may run that check once, before it sends the record, and then *vouch* for the record. Package objectlock has the rules.

// Voucher returns the check that lets a writer vouch for a record. It returns nil if the writer cannot vouch for that record.
// A Voucher must not block.
type Voucher func(cfg Config, rec *record.Record) Check

// Check is a machine whose only result is an error.
type Check interface {
	Machine
	// Err returns nil after Out.Done if the check has passed.
	Err() error
}

// Vouch prepares the write of a record. It runs the check of cfg.Voucher as a stage, if there is one, and calls the
// continuation named "next" with the value of [Config.VouchedIn] for the write. If the check refuses the record, that
// continuation gets zero. The replicas then decide, so that every writer gets the same errors.
//
// The argument named "deletes" is the ID of the version that the record erases on the caller's behalf, or zero. Unless
// the writer vouches for such a record, Vouch first asks one replica whether the lock forbids the deletion. A forbidden
// deletion must never be sent, because a slow replica would accept it once the retention has ended or the hold is lifted.
//
// Vouch calls the continuation named "fail" if the deletion is forbidden, or if a check has timed out or lacks responses
// from enough replicas. The record must then not be sent, because the caller may have canceled the operation.
func (s *Stages) Vouch(now time.Duration, cfg *Config, rec *record.Record, deletes foci.Version, next func(time.Duration, foci.Epoch) Out, fail func(error) Out) Out {
	var check Check
	if cfg.Voucher != nil && cfg.Plan.Locked {
		check = cfg.Voucher(*cfg, rec)
	}
	unvouched := func(now time.Duration) Out {
		if deletes.IsZero() || !cfg.Plan.Locked || mutant.On(mutant.DeletionUnchecked) {
			return next(now, 0)
		}
		call := NewLockCall(*cfg, wire.ObjectLock{Name: rec.Name, Version: deletes, Action: wire.CheckDeletion, Bypass: cfg.LockOptions.Bypass})
		return s.Begin(now, call, func(now time.Duration) Out {
			if _, err := call.Result(); err != nil {
				return fail(err)
			}
			return next(now, 0)
		})
	}
	if check == nil {
		return unvouched(now)
	}
	epoch := cfg.Plan.Epoch
	return s.Begin(now, check, func(now time.Duration) Out {
		if !mutant.On(mutant.VouchedUnhinted) {
			s.trail() // A replica that misses the lock record needs a hint.
		}
		switch err := check.Err(); {
		case err == nil:
			return next(now, epoch)
		case foci.KindOf(err) == foci.OutcomeUnknown: // The check may have released the version.
			return fail(err)
		case now >= cfg.Deadline, foci.KindOf(err) == foci.NoQuorum:
			return fail(foci.Errorf(foci.NoQuorum, "cannot check the object lock, nothing was stored: %w", err))
		}
		return unvouched(now)
	})
}
