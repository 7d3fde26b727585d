package auth

// Authentication methods, as sent in a hello.
const (
	StepNone = 0 // no authentication; for loopback only
	StepTLS  = 2 // certificates; the hello and all later frames are sent over TLS 1.3
)
