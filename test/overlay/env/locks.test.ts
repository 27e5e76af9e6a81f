import { setImmediate as flush } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { KeyedMutex, Mutex, Semaphore } from '../../../overlay/index.ts'

/** Named tasks that record when they start and run until the test settles them. */
class Tasks {
  readonly running = new Map<string, PromiseWithResolvers<string>>()

  get started(): string {
    return [...this.running.keys()].join('')
  }

  create(name: string): () => Promise<string> {
    return () => {
      const task = Promise.withResolvers<string>()
      this.running.set(name, task)
      return task.promise
    }
  }

  async finish(name: string, error?: Error): Promise<void> {
    await flush()
    const task = this.running.get(name)!
    if (error) task.reject(error)
    else task.resolve(name)
    await flush()
  }
}

test('a semaphore hands out its permits in FIFO order, also after a failure', async () => {
  const [semaphore, tasks] = [new Semaphore(2), new Tasks()]
  const results = ['a', 'b', 'c', 'd'].map((name) => semaphore.run(tasks.create(name)).catch(String))
  expect(tasks.started).toBe('ab')
  await tasks.finish('b', new Error('b'))
  expect(tasks.started).toBe('abc')
  for (const name of 'acd') await tasks.finish(name)
  expect(await Promise.all(results)).toEqual(['a', 'Error: b', 'c', 'd'])
  for (const name of 'efg') void semaphore.run(tasks.create(name))
  expect(tasks.started).toBe('abcdef')
})

test('a mutex runs one task at a time and is idle only after the last one', async () => {
  const [mutex, tasks] = [new Mutex(), new Tasks()]
  let isIdle = false
  const first = mutex.run(tasks.create('a')).catch(String)
  void mutex.idle().then(() => (isIdle = true))
  const second = mutex.run(tasks.create('b'))
  await flush()
  expect(tasks.started).toBe('a')
  await tasks.finish('a', new Error('a'))
  expect([tasks.started, isIdle]).toEqual(['ab', false])
  await tasks.finish('b')
  expect([await first, await second, isIdle]).toEqual(['Error: a', 'b', true])
})

test('a keyed mutex serialises only tasks with the same key', async () => {
  const [mutex, tasks] = [new KeyedMutex(), new Tasks()]
  const results = Object.entries({ a: 'x', b: 'x', c: 'y' }).map(([name, key]) =>
    mutex.run(key, tasks.create(name)).catch(String),
  )
  await tasks.finish('c')
  expect(tasks.started).toBe('ac')
  await tasks.finish('a', new Error('a'))
  await tasks.finish('b')
  await mutex.idle()
  expect(await Promise.all(results)).toEqual(['Error: a', 'b', 'c'])
})
