// Confluent's registry client for Java with Avro, as Flink ships them. ../serializers.py says what this reads and answers.
import java.io.*;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.shaded.org.apache.avro.generic.*;
import org.apache.flink.avro.shaded.org.apache.avro.io.*;

public class Serializer {
    private static Object serve(String url, String verb, String topic, String name, String data) throws Exception {
        CachedSchemaRegistryClient registry = new CachedSchemaRegistryClient(url, 10);
        if (verb.equals("read")) {
            byte[] bytes = HexFormat.of().parseHex(data);
            AvroSchema schema = (AvroSchema) registry.getSchemaById(ByteBuffer.wrap(bytes).getInt(1));
            Decoder from = DecoderFactory.get().binaryDecoder(bytes, 5, bytes.length - 5, null);
            return new GenericDatumReader<GenericRecord>(schema.rawSchema()).read(null, from).get("item");
        }
        AvroSchema schema = new AvroSchema(data);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(ByteBuffer.allocate(5).putInt(1, registry.register(topic + "-value", schema)).array());
        GenericRecord record = new GenericRecordBuilder(schema.rawSchema()).set("item", name).build();
        new GenericDatumWriter<>(schema.rawSchema()).write(record, EncoderFactory.get().directBinaryEncoder(out, null));
        return HexFormat.of().formatHex(out.toByteArray());
    }

    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split("\t")).forEach(w -> {
            try {
                System.out.println(serve(args[0], w[0], w[2], w[3], w[4]));
            } catch (Exception e) {
                System.out.println("error " + e.toString().replace('\n', ' '));
            }
        });
    }
}
