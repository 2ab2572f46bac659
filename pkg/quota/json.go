package quota

// Use and Limits as JSON: an array of the positional amounts, which 0.5.0 reads, and then an object with any others.

import (
	"encoding/json"
	"maps"
)

// MarshalJSON implements json.Marshaler. A node of 0.5.0 skips the object.
func (u Use) MarshalJSON() ([]byte, error) { return encodeAmounts(u, 0) }

// UnmarshalJSON implements json.Unmarshaler.
func (u *Use) UnmarshalJSON(text []byte) (err error) {
	*u, err = decodeAmounts(text, 0)
	return err
}

// MarshalJSON implements json.Marshaler. A node of 0.5.0 refuses the object; see report.ResourceLimits.
func (l Limits) MarshalJSON() ([]byte, error) { return encodeAmounts(l, -1) }

// UnmarshalJSON leaves the amounts unlimited that a node of an older release does not report.
func (l *Limits) UnmarshalJSON(text []byte) (err error) {
	*l, err = decodeAmounts(text, -1)
	return err
}

func encodeAmounts(amounts map[string]float64, missing float64) ([]byte, error) {
	items, others := make([]any, 0, len(positional)+1), maps.Clone(amounts)
	for _, name := range positional {
		amount, isSet := amounts[name]
		if !isSet {
			amount = missing
		}
		items = append(items, amount)
		delete(others, name)
	}
	if len(others) > 0 {
		items = append(items, others)
	}
	return json.Marshal(items)
}

func decodeAmounts(text []byte, missing float64) (map[string]float64, error) {
	var items []json.RawMessage
	if err := json.Unmarshal(text, &items); err != nil {
		return nil, err
	}
	amounts := map[string]float64{}
	for i, item := range items {
		if i >= len(positional) {
			return amounts, json.Unmarshal(item, &amounts)
		}
		var amount float64
		if err := json.Unmarshal(item, &amount); err != nil {
			return nil, err
		}
		if amount != missing {
			amounts[positional[i]] = amount
		}
	}
	return amounts, nil
}
