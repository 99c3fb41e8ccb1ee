package natsbus

import "testing"

// Service discovery shows the version that the program prints.
func TestSemanticVersion(t *testing.T) {
	for v, want := range map[string]string{
		"v1.2.3": "1.2.3", "1.2.3-rc.1+b7": "1.2.3-rc.1+b7", "v0.4.0-12-ge7c72d8-dirty": "0.4.0-12-ge7c72d8-dirty",
		"e7c72d8-dirty": "0.0.0+e7c72d8-dirty", "dev": "0.0.0+dev", "1.2": "0.0.0+1-2", "feature/x_y": "0.0.0+feature-x-y", "": "0.0.0", "...": "0.0.0",
	} {
		if got := semanticVersion(v); got != want {
			t.Errorf("%q: %q, want %q", v, got, want)
		}
	}
}
