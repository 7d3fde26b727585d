package wire

import "github.com/foci-store/foci/internal/protocol/report"

// The names in this file go with their last callers.

const MaxProtocol = Protocol

type Protocols = report.Protocols

func PredatesObjectModel(uint16) bool { return false }
func PredatesFileSystems(uint16) bool { return false }
func PredatesProtection(uint16) bool  { return false }
