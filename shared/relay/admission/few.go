package admission

import (
	"context"
	"fmt"
	"strings"

	"blindpost/shared/table"
)

// Few returns the ids with a prefix that the settings admit, and those that the operator has admitted. A list with more
// than most ids is returned empty, so the cost does not depend on the size of the relay.
func (c *Control) Few(ctx context.Context, prefix string, most int) (configured, stored []string, _ error) {
	for _, id := range c.env.Limits().Admission.Admitted {
		if strings.HasPrefix(id, prefix) {
			configured = append(configured, id)
		}
	}
	if len(configured) > most {
		configured = nil
	}
	p, err := c.env.Table.Query(ctx, table.Query{Partition: Key("").Partition, Prefix: prefix, Limit: most + 1})
	if err != nil {
		return nil, nil, fmt.Errorf("list the admitted ids: %w", err)
	}
	if len(p.Items) > most {
		return configured, nil, nil
	}
	for _, it := range p.Items {
		if isAdmission(it) {
			stored = append(stored, it.Key.Sort)
		}
	}
	return configured, stored, nil
}
