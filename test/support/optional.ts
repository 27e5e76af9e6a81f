declare module 'vitest' {
  interface TaskMeta {
    isOptional?: boolean
  }
}

/**
 * Marks a test that even CI may skip, because no Debian 12 package provides its prerequisite: DMTCP, a CRIU that works
 * on current kernels, or a kernel booted with cgroup v1.
 */
export const OPTIONAL = { meta: { isOptional: true } }
