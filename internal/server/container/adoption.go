package container

import (
	"crypto/rand"
	"strings"

	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/transport/auth"
)

// offerAdoption prompts the operator if a missing cluster key is the only thing that keeps a single machine from
// starting.
func (m *machine) offerAdoption() error {
	if m.env.askAdoption == nil || m.facts.Request.Adopts {
		return nil
	}
	adopting := m.facts
	adopting.Request.Adopts = true
	if startup.Decide(&adopting).LostKeys == nil {
		return nil
	}
	if err := m.env.askAdoption(); err != nil {
		return err
	}
	m.facts = adopting
	return nil
}

// noteAdoption records the lost keys, and generates their successor in memory.
func (s *starter) noteAdoption(p *startup.Plan) error {
	key, err := auth.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	s.keys[startup.NewKeys] = []auth.Key{key}
	return s.vol.update(func(v *volumeState) { v.LostKeys = strings.Join(p.LostKeys, " ") })
}
