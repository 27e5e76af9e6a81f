import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { OfferedGpu } from '../../aem/protocol/index.ts'

export const GIB = 1024 ** 3

export function gpu(index: number, model = 'NVIDIA A10', gibibytes = 24): OfferedGpu {
  const id = String(index)
  return { id, vendor: 'nvidia', index, model, memoryBytes: gibibytes * GIB, selector: id, files: [], isBusy: false }
}

/** Writes executable files below `root`, each atomically. */
export function writeTree(root: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(root, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(`${path}.new`, text, { mode: 0o755 })
    renameSync(`${path}.new`, path)
  }
}

/** Returns a stand-in for nvidia-smi that prints the answer for its first argument, or fails if it has none. */
export function nvidiaSmi(answers: Readonly<Record<string, string>>): string {
  const cases = Object.entries(answers).map(([word, text]) => `'${word}') echo '${text}' ;;`)
  return `#!/bin/sh\ncase $1 in\n${cases.join('\n')}\n*) echo 'not a valid field to query'; exit 2 ;;\nesac\n`
}

export const CARDS = '--query-gpu=index,uuid,name,memory.total'
export const LOADS = '--query-gpu=index,memory.used,utilization.gpu'
export const PROCESSES = '--query-compute-apps=gpu_uuid,pid,used_memory,process_name'
export const VERSIONS = '--query-gpu=index,driver_version,compute_cap'
