import {
  evaluate,
  formatValue,
  isError,
  parseExpression,
  scopeOf,
  shape,
  unknownNames,
  type Attributes,
  type Expression,
  type Runtime,
} from '../../../overlay/index.ts'
import { cpuMsOf, eventName, isEventName, type UnitUsage } from '../base/index.ts'
import { malformedJob, type FieldReader } from './fields/index.ts'

/** Expressions over a unit's metrics and usage, by the name of the event that each one sends. */
export type Alerts = Readonly<Record<string, string>>

const ALERTS_COUNT_MAX = 16
/** The maximum length of an alert, which workers evaluate repeatedly. */
const ALERT_CHARS_MAX = 1_024

const alertTexts = shape.table(shape.text(ALERT_CHARS_MAX), { countMax: ALERTS_COUNT_MAX, keyCharsMax: 63 })

export const alertsShape: shape.Shape<Alerts> = (value, path) => {
  const alerts = alertTexts(value, path)
  for (const name of Object.keys(alerts)) eventName(name, path)
  return alerts
}

export function readAlerts(job: FieldReader): Alerts | undefined {
  const table = job.table('alerts')
  if (table === undefined) return undefined
  const names = table.names()
  if (names.length > ALERTS_COUNT_MAX) throw malformedJob(['alerts'], `more than ${ALERTS_COUNT_MAX} alerts`)
  const wrong = names.find((name) => !isEventName(name))
  if (wrong !== undefined) throw malformedJob(['alerts', wrong], `\`${wrong}\` is not a valid event name`)
  return Object.fromEntries(names.map((name) => [name, table.expression(name, ALERT_CHARS_MAX) ?? 'false']))
}

/** An alert that has fired, with its new value. */
export interface Alarm {
  readonly name: string
  readonly value: string
}

/**
 * Evaluates one unit's alerts. A boolean alert fires when it becomes true, and any other fires when its value changes.
 * So `loss > 10` is a threshold, and `phase` reports each change. False and undefined never fire.
 */
export class AlertWatch {
  readonly #expressions: ReadonlyMap<string, Expression>
  readonly #reported = new Map<string, string>()

  constructor(alerts: Alerts) {
    this.#expressions = new Map(Object.entries(alerts).map(([name, text]) => [name, parseExpression(text)]))
  }

  /** Returns the alerts that are firing. Each is returned again until `markReported` is called for it. */
  look(facts: Attributes, { wallMs, rng }: Pick<Runtime, 'wallMs' | 'rng'>): readonly Alarm[] {
    const scope = scopeOf(facts)
    const alarms: Alarm[] = []
    for (const [name, expression] of this.#expressions) {
      const value = evaluate(expression, { my: scope, target: scope }, { wallMs, rng })
      const text = typeof value === 'string' ? value : formatValue(value)
      if (value === false || value === undefined || isError(value)) this.#reported.delete(name)
      else if (this.#reported.get(name) !== text) alarms.push({ name, value: text })
    }
    return alarms
  }

  markReported(alarm: Alarm): void {
    this.#reported.set(alarm.name, alarm.value)
  }
}

/** Returns the attributes that alerts can use: the program's metrics, and its usage in seconds and bytes. */
export function factsOf(metrics: Attributes, usage: UnitUsage = {}): Attributes {
  const { memoryBytes, readBytes, writtenBytes, processesCount } = usage
  const cpuMs = cpuMsOf(usage)
  return {
    ...metrics,
    ...(cpuMs !== undefined && { CpuTime: cpuMs / 1_000 }),
    ...(memoryBytes !== undefined && { MemoryUsed: memoryBytes }),
    ...(readBytes !== undefined && { BytesRead: readBytes }),
    ...(writtenBytes !== undefined && { BytesWritten: writtenBytes }),
    ...(processesCount !== undefined && { Processes: processesCount }),
  }
}

const USAGE_NAMES = ['CpuTime', 'MemoryUsed', 'BytesRead', 'BytesWritten', 'Processes']

/** Describes the names that resemble those of `factsOf`. Any other name can be a metric that the program will report. */
export function alertWarnings(alerts: Alerts = {}): string[] {
  return Object.entries(alerts).flatMap(([name, text]) =>
    unknownNames(parseExpression(text), [], { names: USAGE_NAMES, isClosed: true })
      .filter(({ guess }) => guess !== undefined)
      .map(
        ({ written, guess }) =>
          `alerts.${name}: ${written} is undefined unless the job reports it; did you mean ${guess}?`,
      ),
  )
}
