package iam

// CheckLevel returns nil.
func (p *Policy) CheckLevel(any) error { return nil }
