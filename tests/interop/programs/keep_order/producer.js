// producer.js BOOTSTRAP: writes each line of its input to "orders". The key is the first word.
const readline = require('readline')
const {Kafka, Partitioners, logLevel} = require(process.env.CAIRN_INTEROP_KAFKAJS + '/node_modules/kafkajs')

async function main() {
  const kafka = new Kafka({clientId: 'shop', brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING, retry: {retries: 20}})
  // It is not disconnected, so the wait must be longer than metadataMaxAge, whose default is 5 minutes.
  const producer = kafka.producer({createPartitioner: Partitioners.DefaultPartitioner, metadataMaxAge: 3000})
  await producer.connect()
  for await (const line of readline.createInterface({input: process.stdin})) {
    await producer.send({topic: 'orders', messages: [{key: line.split(' ')[0], value: line}]})
  }
  await producer.disconnect()
}

main()
