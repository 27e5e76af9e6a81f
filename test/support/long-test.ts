import { test, type TestFunction } from 'vitest'
import { sweep } from './seed.ts'

/** Declares a simulation that is too large for `npm test`. It runs in `npm run test:seeds`. */
export function longTest(name: string, run: TestFunction): void {
  if (sweep(false, true)) test(name, run)
}
