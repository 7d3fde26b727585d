package check

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

// registerInput is the input of an operation in the porcupine model. The outputs are strings.
type registerInput struct {
	read     bool
	swap     bool   // the write is conditional on expected
	expected string // "" means that the object is absent
	value    string // value to write; "" for a remove
}

var registerModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		in := input.(registerInput)
		if in.swap {
			if state.(string) == in.expected {
				return true, in.value
			}
			return output == nil, state // a swap with an unknown outcome may have been refused
		}
		if !in.read {
			return true, in.value
		}
		return output == nil || output.(string) == state.(string), state
	},
	DescribeOperation: func(input, output any) string {
		in := input.(registerInput)
		if in.read {
			return fmt.Sprintf("get = %q", output)
		}
		if in.swap {
			return fmt.Sprintf("swap %q for %q", in.value, in.expected)
		}
		return fmt.Sprintf("put %q", in.value)
	},
}

// Register checks that the puts, removes, gets and swaps of each key are linearizable: each
// takes effect at one moment between its call and its return. Appended values are ignored. A
// void of the current content counts as a write of the content that replaced it. An operation
// with an unknown outcome may take effect at any time after its call, or never. Register fails
// if the check of a key takes longer than limit.
func Register(h []Op, limit time.Duration) error {
	for key, ops := range guaranteedKeys(h) {
		events := registerEvents(ops)
		switch porcupine.CheckOperationsTimeout(registerModel, events, limit) {
		case porcupine.Ok:
		case porcupine.Unknown:
			return fmt.Errorf("P1 of %s: linearizability was not decided within %v for %d operations", key, limit, len(events))
		default:
			return &Broken{Promise: "P1", Key: key, What: "not linearizable", History: ops}
		}
	}
	return nil
}

func registerEvents(ops []Op) []porcupine.Operation {
	var events []porcupine.Operation
	end := int64(0)
	for i := range ops {
		end = max(end, ops[i].Call, ops[i].Return)
	}
	read := valuesRead(ops)
	for i := range ops {
		o := &ops[i]
		e := porcupine.Operation{ClientId: i, Call: o.Call, Return: o.Return}
		switch {
		case o.Action == Append && o.Expected != nil && o.Outcome == Acknowledged && !o.Refused:
			e.Input, e.Output = registerInput{read: true}, o.Expected[0]
		case o.Action == Append || o.Action == GetVersion || o.Outcome == Failed:
			continue
		case o.Action == Void && o.Stored == nil:
			continue
		case o.Action == Get && o.Outcome != Acknowledged:
			continue
		case o.Refused && o.Read == nil:
			continue
		case o.Action == Get || o.Refused:
			e.Input = registerInput{read: true}
			e.Output = o.Read[0]
		case o.Outcome == Unknown && (o.Action == Put || o.Action == Swap) && !read[o.Value]:
			continue // no read saw this write, so it can always be omitted
		case o.Outcome == Unknown:
			e.Input, e.Return = registerInput{value: o.Value}, end+1
		default:
			e.Input = registerInput{value: o.Value}
		}
		switch o.Action {
		case Remove:
			e.Input = registerInput{}
		case Swap:
			if !o.Refused {
				e.Input = registerInput{swap: true, expected: o.Expected[0], value: o.Value}
				if o.Outcome == Acknowledged {
					e.Output = true
				}
			}
		case Void:
			e.Input = registerInput{value: o.Stored[0]}
		}
		events = append(events, e)
	}
	return events
}

// valuesRead returns the set of base values that any get returned.
func valuesRead(ops []Op) map[string]bool {
	m := map[string]bool{}
	for i := range ops {
		if len(ops[i].Read) > 0 {
			m[ops[i].Read[0]] = true
		}
		if len(ops[i].Expected) > 0 {
			m[ops[i].Expected[0]] = true
		}
	}
	return m
}
