import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Sends records on a fixed schedule with the producer's defaults, and prints each one's latency in ms from its scheduled time.
 * Arguments: bootstrap servers, topic, bytes per record, records per second, number of records.
 */
public class SteadyProducer {
    public static void main(String[] args) throws Exception {
        byte[] value = new byte[Integer.parseInt(args[2])];
        new Random().nextBytes(value);
        var record = new ProducerRecord<byte[], byte[]>(args[1], value);
        long rate = Long.parseLong(args[3]);
        double[] latencies = new double[Integer.parseInt(args[4])];
        var bytes = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), bytes, bytes)) {
            producer.send(record).get(); // connects, and gets a producer id
            long start = System.nanoTime();
            for (int i = 0; i < latencies.length; i++) {
                int index = i;
                long scheduled = start + i * 1_000_000_000L / rate;
                while (System.nanoTime() < scheduled) {
                    LockSupport.parkNanos(scheduled - System.nanoTime());
                }
                producer.send(record, (metadata, failure) -> {
                    if (failure != null) {
                        failure.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                    latencies[index] = (System.nanoTime() - scheduled) / 1e6;
                });
            }
        }
        for (double latency : latencies) {
            System.out.println(latency);
        }
    }
}
