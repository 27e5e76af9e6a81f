import { existsSync } from 'node:fs'
import { resolve } from 'node:path'

/** The folder of third-party sample files, which are not part of the repository. */
export const CASES: string = resolve(process.env['ROOST_CASES'] || `${import.meta.dirname}/../../../shared/cases`)

export const HAS_CASES: boolean = existsSync(CASES)

/** Marks a test or a suite that reads samples. Without the folder it is skipped, even in CI. With it, it must pass. */
export const NEEDS_CASES = HAS_CASES ? {} : { skip: true, meta: { isOptional: true } }
