import { mkdir, rmdir } from 'node:fs/promises'
import { Mutex } from '../../../overlay/index.ts'
import type { Cgroup, CgroupDriver, CgroupFeature, CgroupLimits, ParentGroup, PoolLimits } from './cgroup.ts'

/** A driver that limits all its groups together, by creating them below one parent for as long as there is a limit. */
export class CgroupPool implements CgroupDriver {
  readonly version: 1 | 2
  readonly features: ReadonlySet<CgroupFeature>
  readonly #driver: CgroupDriver
  readonly #parent: ParentGroup
  readonly #mutex = new Mutex()
  #pooled: CgroupDriver | undefined

  /** `name` must be unique among the daemons of this machine, and the same after a restart. */
  constructor(driver: CgroupDriver, name: string) {
    this.version = driver.version
    this.features = driver.features
    this.#driver = driver
    this.#parent = driver.parent(name)
  }

  get isLimited(): boolean {
    return this.#pooled !== undefined
  }

  make(name: string, limits: CgroupLimits): Promise<Cgroup> {
    return (this.#pooled ?? this.#driver).make(name, limits)
  }

  parent(name: string): ParentGroup {
    return this.#driver.parent(name)
  }

  /** Sets or lifts the limits. Rejects with the system's error if the kernel refuses one. */
  limit(limits: PoolLimits): Promise<void> {
    return this.#mutex.run(async () => {
      for (const directory of this.#parent.directories) await mkdir(directory, { recursive: true })
      const pooled = await this.#parent.limit(limits)
      this.#pooled = limits.cores === undefined && limits.memoryBytes === undefined ? undefined : pooled
    })
  }

  /** Removes the parent group, unless units are still running in it. */
  close(): Promise<void> {
    return this.#mutex.run(async () => {
      this.#pooled = undefined
      await Promise.allSettled(this.#parent.directories.map((directory) => rmdir(directory)))
    })
  }
}
