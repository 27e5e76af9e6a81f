import { collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client'
import type { Log, Metrics } from '../../overlay/contract/index.ts'

/** The sampling interval for event loop delay. The default of 10 ms would wake an idle process 100 times per second. */
const LAG_SAMPLE_MS = 100

/**
 * Renders the node's metrics in the Prometheus text format 0.0.4. Names start with `roost_`, followed by the plugin's
 * name for plugin metrics.
 */
export class MetricsRegistry {
  readonly #registry = new Registry()
  readonly #sources: { readonly prefix: string; readonly read: () => Readonly<Record<string, number>> }[] = []

  constructor() {
    collectDefaultMetrics({ register: this.#registry, prefix: 'roost_', eventLoopMonitoringPrecision: LAG_SAMPLE_MS })
  }

  async render(): Promise<{ contentType: string; text: string }> {
    for (const { prefix, read } of this.#sources)
      for (const [name, value] of Object.entries(read())) this.#gauge(metricName(prefix, name)).set(value)
    return { contentType: this.#registry.contentType, text: await this.#registry.metrics() }
  }

  /** Adds a source of gauges that is read on every scrape. It may return new names over time. */
  addSource(prefix: string, read: () => Readonly<Record<string, number>>): void {
    this.#sources.push({ prefix, read })
  }

  /**
   * Returns a factory for metrics under a prefix, and a function that unregisters them. A gauge has no sample while it
   * throws or returns no number. Its first error is logged.
   */
  section(prefix: string, log?: Log): { metrics: Metrics; remove(): void } {
    const names: string[] = []
    const full = (name: string): string => {
      const metric = metricName(prefix, name)
      names.push(metric)
      return metric
    }
    const metrics: Metrics = {
      counter: (name, help) => {
        const counter = new Counter({ name: full(name), help, registers: [this.#registry] })
        return { add: (count = 1) => counter.inc(count) }
      },
      gauge: (name, help, read) => {
        let hasFailed = false
        const gauge: Gauge = new Gauge({
          name: full(name),
          help,
          registers: [this.#registry],
          collect() {
            gauge.remove()
            try {
              const value: number | undefined = read()
              if (value !== undefined) gauge.set(value)
            } catch (cause) {
              if (!hasFailed) log?.warn({ gauge: name, cause }, 'failed to read a gauge')
              hasFailed = true
            }
          },
        })
      },
    }
    return { metrics, remove: () => names.forEach((name) => this.#registry.removeSingleMetric(name)) }
  }

  #gauge(name: string): Gauge {
    const known = this.#registry.getSingleMetric(name)
    return known instanceof Gauge
      ? known
      : new Gauge({ name, help: name.replaceAll('_', ' '), registers: [this.#registry] })
  }
}

function metricName(prefix: string, name: string): string {
  return `roost_${prefix}_${name}`.replaceAll('-', '_')
}
