import { attributeOf, knownAttribute, type Attributes } from '../../overlay/index.ts'

/**
 * Says which labels hide a measurement, as in `Cores (measured: 8)`. `sensed` names the live attributes of sensors and
 * plugins. Labels are meant to supply `Bandwidth`, which is an estimate, and the GPUs of a machine that detects none.
 */
export function hiddenMeasurements(labels: Attributes, measured: Attributes, sensed: readonly string[]): string[] {
  return Object.entries(labels).flatMap(([name, value]) => {
    const known = knownAttribute(name)
    if (known?.dynamic || sensed.some((one) => one.toLowerCase() === name.toLowerCase()))
      return `${known?.name ?? name} (measured live)`
    const actual = attributeOf(measured, name)
    const isToDeclare = known?.name === 'Bandwidth' || (known?.name.startsWith('Gpu') && !measured['Gpus'])
    if (actual === undefined || isToDeclare || String(actual) === String(value)) return []
    return `${known?.name ?? name} (measured: ${typeof actual === 'object' ? 'a list' : actual})`
  })
}
