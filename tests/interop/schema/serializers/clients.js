// The two registry clients for Node. ../serializers.py says what this reads and answers.
const [which, url] = process.argv.slice(2);

async function kafkajs(verb, type, topic, name, data) {
  const registry = new (require('@kafkajs/confluent-schema-registry').SchemaRegistry)({ host: url });
  if (verb === 'read') return (await registry.decode(Buffer.from(data, 'hex'))).item;
  const { id } = await registry.register({ type, schema: data }, { subject: topic + '-value', compatibility: 'NONE' });
  return (await registry.encode(id, { item: name })).toString('hex');
}

function protobufMessage(writer, name) {
  const { create, createFileRegistry } = require('@bufbuild/protobuf');
  const file = create(require('@bufbuild/protobuf/wkt').FileDescriptorProtoSchema, {
    name: 'item.proto',
    syntax: 'proto3',
    messageType: [{ name, field: [{ name: 'item', number: 1, type: 9, label: 1 }] }],
  });
  const message = createFileRegistry(file, () => undefined).getMessage(name);
  writer.registry.add(message);
  return create(message, { item: name });
}

async function confluent(verb, type, topic, name, data) {
  const lib = require('@confluentinc/schemaregistry');
  const registry = new lib.SchemaRegistryClient({ baseURLs: [url] });
  const make = (role, config) => new lib[type[0] + type.slice(1).toLowerCase() + role](registry, lib.SerdeType.VALUE, config);
  if (verb === 'read') return (await make('Deserializer', {}).deserialize(topic, Buffer.from(data, 'hex'))).item;
  if (type === 'PROTOBUF') {
    const writer = make('Serializer', { autoRegisterSchemas: true });
    return (await writer.serialize(topic, protobufMessage(writer, name))).toString('hex');
  }
  await registry.register(topic + '-value', { schemaType: type, schema: data });
  return (await make('Serializer', { useLatestVersion: true }).serialize(topic, { item: name })).toString('hex');
}

require('readline').createInterface({ input: process.stdin }).on('line', (line) =>
  ({ kafkajs, confluent })[which](...line.split('\t')).then(console.log, (e) => console.log('error', JSON.stringify(String(e)))));
