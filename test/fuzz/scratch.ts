import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

/** Runs a parser that reads from disk on a temporary directory with these files. */
export async function withFiles<Result>(
  files: Readonly<Record<string, Uint8Array | string>>,
  read: (directory: string) => Result | Promise<Result>,
): Promise<Result> {
  const directory = mkdtempSync(join(tmpdir(), 'roost-fuzz-'))
  try {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true })
      writeFileSync(join(directory, name), content)
    }
    return await read(directory)
  } finally {
    rmSync(directory, { recursive: true })
  }
}
