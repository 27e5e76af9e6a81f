import { setFlagsFromString } from 'node:v8'

/**
 * For the rest of the process. V8 marks its whole heap each time that typed arrays have grown by 64 MiB, whatever the size of the heap. Nodes make
 * such arrays whenever a table grows: among 64,000 of them that was every fifteen seconds, and took eighteen.
 */
export function collectByHeapSize(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
}
