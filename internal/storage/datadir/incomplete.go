package datadir

// IsIncomplete reports whether the log has lost records that the backend may have acknowledged. Such a backend must stay out of
// quorums until a refill has merged it with the other groups. [Dir.ClearNew] clears the flag.
func (d *Dir) IsIncomplete() bool { return d.identity.Load().Incomplete }

// MarkIncomplete is like [Dir.Rebirth], and also sets the flag that [Dir.IsIncomplete] reports. Because the disk
// generation changes, a refill that is in progress starts over. MarkIncomplete is only for the recovery of the
// directory.
func (d *Dir) MarkIncomplete() error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	id := *d.identity.Load()
	id.Incomplete = true
	err := id.renew(d.opts.Origin)
	if err == nil {
		err = id.write(d.opts.FS, d.opts.FS.PathJoin(d.opts.Dir, IdentityFile))
	}
	if err == nil {
		d.identity.Store(&id)
	}
	return err
}
