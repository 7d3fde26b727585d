package healing

// Kinds returns the kinds of all actions that are not routine.
func Kinds() []Kind {
	return []Kind{Rebuild, Retire, Keep, Abandon, Refill, TakeBack, Hold, Release, ReplaceKeeper, EndMaintenance, Balance, Regroup}
}

// Reasons returns all reasons to wait.
func Reasons() []Reason {
	return []Reason{
		Delay, Settling, Busy, InRecovery, OutOfQuorum, InMaintenance, Disabled, Canceled, Outage,
		NoTarget, NoRoom, NoSources, NoQuorum, LessTolerance, NoDisk, Refused,
	}
}
