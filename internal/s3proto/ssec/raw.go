package ssec

// KeyOf returns the customer key with the given bytes, or nil if they have the wrong length.
func KeyOf(raw []byte) *CustomerKey {
	if len(raw) != keySize {
		return nil
	}
	return &CustomerKey{secret(raw)}
}
