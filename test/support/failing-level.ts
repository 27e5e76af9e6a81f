import { Level } from 'level'
import { onTestFinished, vi } from 'vitest'

type Operation = '_get' | '_put' | '_batch' | '_open'

/** Makes the next `count` calls of an operation fail as on a full disk, in whichever LevelDB they are made. */
export function failLevel(operation: Operation, count = 1): void {
  const spy = vi.spyOn(Level.prototype as unknown as Record<Operation, () => Promise<void>>, operation)
  onTestFinished(() => spy.mockRestore())
  const error = Object.assign(new Error('IO error: 000003.log: No space left on device'), { code: 'LEVEL_IO_ERROR' })
  for (let at = 0; at < count; at++) spy.mockRejectedValueOnce(error)
}
