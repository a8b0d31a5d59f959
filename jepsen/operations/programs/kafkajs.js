// The kafkajs clients of the workload. ../clients.py describes the commands and the output.
const readline = require("node:readline");
const { CompressionCodecs, CompressionTypes, Kafka, logLevel } = require("kafkajs");

CompressionCodecs[CompressionTypes.Snappy] = require("kafkajs-snappy"); // franz-go's default

function say(...words) {
    process.stdout.write(words.join(" ").replaceAll("\n", " ") + "\n");
}

// kafkajs gives up after five retries, which an application must expect while a node is down.
async function persist(name, call) {
    for (;;) {
        try {
            return await call();
        } catch (error) {
            say(name, "error", error);
            await new Promise((resolve) => setTimeout(resolve, 1000));
        }
    }
}

async function consumer(name, kafka, topics) {
    const client = kafka.consumer({ groupId: name });
    client.on(client.events.CRASH, ({ payload }) => say(name, "error", payload.restart ? "" : "ended:", payload.error));
    await persist(name, () => client.connect());
    await persist(name, () => client.subscribe({ topics, fromBeginning: true }));
    await client.run({
        eachMessage: async ({ topic, partition, message }) =>
            say(name, "got", topic, partition, message.offset, message.value),
    });
    return client;
}

async function producer(name, kafka) {
    const client = kafka.producer();
    await persist(name, () => client.connect());
    return client;
}

async function send(name, client, text) {
    const [topic, key, value] = text.split(",");
    try {
        const [result] = await client.send({ topic, messages: [{ key, value, headers: { id: value } }] });
        say(name, "acked", value, result.partition, result.baseOffset);
    } catch (error) {
        say(name, "error", topic, error);
    }
}

// kafkajs restarts its fetchers when the list of brokers changes. If a consumer disconnects meanwhile, the new ones
// never stop. When a fetch begins, no restart is under way.
function nextFetch(client) {
    return new Promise((resolve) => {
        client.on(client.events.FETCH_START, resolve);
        setTimeout(resolve, 40000).unref(); // longer than a request's timeout: it does not fetch at all
    });
}

const clients = new Map();
readline.createInterface({ input: process.stdin }).on("line", async (line) => {
    const [name, command, ...words] = line.split(" ");
    if (command === "start") {
        const [role, servers, topics] = words;
        const logCreator = () => (entry) => console.error(name, JSON.stringify(entry.log));
        const kafka = new Kafka({ clientId: name, brokers: servers.split(","), logLevel: logLevel.ERROR, logCreator });
        clients.set(name, role === "plain" ? producer(name, kafka) : consumer(name, kafka, topics.split(",")));
        return;
    }
    const client = await clients.get(name);
    if (command === "send") {
        await Promise.all(words.slice(1).map((text) => send(name, client, text)));
        say(name, "done");
    } else {
        if (client.events.FETCH_START) {
            await nextFetch(client);
        }
        await client.disconnect().catch((error) => say(name, "error", error));
        say(name, "stopped");
    }
});
