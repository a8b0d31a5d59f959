// Producers in the usual kafkajs loop: begin, send, sendOffsets, commit, and abort after an error.
// usage: node transactions.js BOOTSTRAP TOPIC PRODUCERS
// Each line of the input lists steps, which all producers take. The output then has a line with their errors, in JSON.
const path = require('path')
const readline = require('readline')
const { Kafka, Partitioners, logLevel } = require(path.join(process.env.CAIRN_INTEROP_KAFKAJS, 'node_modules/kafkajs'))

const [brokers, topic, count] = process.argv.slice(2)
const kafka = new Kafka({ brokers: brokers.split(','), logLevel: logLevel.NOTHING, connectionTimeout: 30000 })

const steps = {
  begin: async (p) => {
    p.transaction = await p.producer.transaction()
  },
  send: (p, value) => p.transaction.send({ topic, messages: [{ value: `${p.id} ${value}` }] }),
  offsets: (p, offset) =>
    p.transaction.sendOffsets({ consumerGroupId: `group-${p.id}`, topics: [{ topic, partitions: [{ partition: 0, offset }] }] }),
  both: (p, value) => Promise.all([steps.send(p, value), steps.offsets(p, value)]),
  commit: (p) => p.transaction.commit(),
  abort: (p) => p.transaction.abort(),
}

async function take(p, words) {
  for (const word of words) {
    const [name, value] = word.split('=')
    try {
      await steps[name](p, value)
    } catch (error) {
      await p.transaction?.abort().catch(() => {})
      return [`${p.id}: ${word}: ${error.name}: ${error.message}`]
    }
  }
  return []
}

async function main() {
  const producers = [...Array(Number(count)).keys()].map((i) => {
    const id = `producer-${i}`
    const createPartitioner = Partitioners.DefaultPartitioner
    return { id, producer: kafka.producer({ transactionalId: id, maxInFlightRequests: 1, createPartitioner }) }
  })
  await Promise.all(producers.map((p) => p.producer.connect()))
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const errors = await Promise.all(producers.map((p) => take(p, line.split(' '))))
    console.log(JSON.stringify(errors.flat()))
  }
  process.exit(0)
}

main()
