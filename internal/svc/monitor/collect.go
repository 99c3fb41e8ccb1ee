package monitor

import "github.com/prometheus/client_golang/prometheus"

// Family is a metric whose values are read from S, a sample of a service's state.
type Family[S any] struct {
	kind prometheus.ValueType
	desc *prometheus.Desc
	read func(s S, add func(value float64, labels ...string))
	// histograms reads the values of a histogram metric. If it is set, the fields kind and read are not.
	histograms func(s S, add func(h Histogram, labels ...string))
}

// Gauge is a metric that goes up and down.
func Gauge[S any](name, help string, read func(S) float64) Family[S] {
	return Gauges(name, help, nil, one(read))
}

// Counter is a metric that only grows while the service runs.
func Counter[S any](name, help string, read func(S) float64) Family[S] {
	return Counters(name, help, nil, one(read))
}

// Gauges is like Gauge, with labels. read calls add once for each combination of label values.
func Gauges[S any](name, help string, labels []string, read func(s S, add func(value float64, labels ...string))) Family[S] {
	return Family[S]{kind: prometheus.GaugeValue, desc: prometheus.NewDesc(name, help, labels, nil), read: read}
}

// Counters is like Counter, with labels: see Gauges.
func Counters[S any](name, help string, labels []string, read func(s S, add func(value float64, labels ...string))) Family[S] {
	return Family[S]{kind: prometheus.CounterValue, desc: prometheus.NewDesc(name, help, labels, nil), read: read}
}

func one[S any](read func(S) float64) func(S, func(float64, ...string)) {
	return func(s S, add func(float64, ...string)) { add(read(s)) }
}

// Collect returns a collector that reads all metric families from one sample of the service's state at each scrape. The function
// take must obtain a sample, and pass it to read. If no sample is available, take does not call read, and the metrics are
// omitted.
func Collect[S any](take func(read func(S)), families ...Family[S]) prometheus.Collector {
	return &collector[S]{take, families}
}

type collector[S any] struct {
	take     func(read func(S))
	families []Family[S]
}

func (c *collector[S]) Describe(to chan<- *prometheus.Desc) {
	for _, f := range c.families {
		to <- f.desc
	}
}

func (c *collector[S]) Collect(to chan<- prometheus.Metric) {
	c.take(func(s S) {
		for _, f := range c.families {
			if f.histograms != nil {
				f.histograms(s, func(h Histogram, labels ...string) {
					to <- prometheus.MustNewConstHistogram(f.desc, h.Count, h.Sum, h.AtMost, labels...)
				})
				continue
			}
			f.read(s, func(value float64, labels ...string) {
				to <- prometheus.MustNewConstMetric(f.desc, f.kind, value, labels...)
			})
		}
	})
}

// Histogram is a distribution that a service counts itself.
type Histogram struct {
	Count  uint64
	Sum    float64
	AtMost map[float64]uint64 // cumulative counts, by upper bound
}

// Histograms is like Gauges, for histograms.
func Histograms[S any](name, help string, labels []string, read func(s S, add func(h Histogram, labels ...string))) Family[S] {
	return Family[S]{desc: prometheus.NewDesc(name, help, labels, nil), histograms: read}
}

// Bool is 1 for true and 0 for false.
func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
