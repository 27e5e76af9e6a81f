import { join } from 'node:path'
import { runProgram } from '../../lib/common/index.ts'
import { listNames, readText } from './kernel-files.ts'

/** A machine without a battery counts as plugged in and fully charged. */
export interface BatteryState {
  readonly OnBattery: boolean
  /** The charge in per cent. */
  readonly Battery: number
}

const PMSET_TIMEOUT_MS = 2_000

export async function measureBattery(): Promise<BatteryState> {
  if (process.platform !== 'darwin') return readPowerSupplies('/sys/class/power_supply')
  const { failure, stdout } = await runProgram('/usr/bin/pmset', ['-g', 'batt'], { timeoutMs: PMSET_TIMEOUT_MS })
  if (failure) throw new Error(`pmset ${failure}`)
  return { OnBattery: !stdout.includes("'AC Power'"), Battery: Number(/(\d+)%/.exec(stdout)?.[1] ?? 100) }
}

/** Reads Linux's power supply class. Ignores the batteries of devices such as mice. */
export function readPowerSupplies(directory: string): BatteryState {
  const supplies = listSystemSupplies(directory)
  const batteries = supplies.filter((path) => ['Battery', 'UPS'].includes(readText(path, 'type')))
  const isPluggedIn = supplies.some((path) => !batteries.includes(path) && Number(readText(path, 'online')) > 0)
  const charges = batteries.map((path) => Number.parseInt(readText(path, 'capacity'), 10)).filter(Number.isFinite)
  return {
    OnBattery: !isPluggedIn && batteries.some((path) => readText(path, 'status') === 'Discharging'),
    Battery: charges.length === 0 ? 100 : Math.round(charges.reduce((sum, charge) => sum + charge) / charges.length),
  }
}

/** Returns whether the machine has a battery of its own. A UPS does not count, since servers have those. */
export function hasSystemBattery(directory: string): boolean {
  return listSystemSupplies(directory).some((path) => readText(path, 'type') === 'Battery')
}

function listSystemSupplies(directory: string): string[] {
  return listNames(directory)
    .map((name) => join(directory, name))
    .filter((path) => readText(path, 'scope') !== 'Device' && readText(path, 'present') !== '0')
}
