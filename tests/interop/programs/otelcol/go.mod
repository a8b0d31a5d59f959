module otelcol

go 1.27

require (
	github.com/open-telemetry/opentelemetry-collector-contrib/exporter/kafkaexporter v0.167.0
	github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kafkareceiver v0.167.0
	go.opentelemetry.io/collector/confmap/provider/yamlprovider v1.73.0
	go.opentelemetry.io/collector/otelcol v0.167.0
)

// Not every module proxy has the later commit that the collector names.
replace golang.org/x/exp => golang.org/x/exp v0.0.0-20261121134650-e1094eeca1b5
