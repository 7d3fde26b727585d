// Package upload stores the records of multipart uploads: which uploads are open, and which parts
// they have. Package client stores the content of the parts.
//
// The records are empty objects in the reserved bucket. Their keys contain everything that a
// listing or completion needs, so ten list requests read 10,000 parts:
//
//	upload/BUCKET/KEY 0x01 0x01 ID     KEY is escaped so that uploads sort by key
//	part/ID/NUMBER/FIELDS              one upload of a part
//	part/ID.NUMBER                     the pointer to the number's latest record; see latest.go
//
// The package has no state, goroutines or locks.
package upload
