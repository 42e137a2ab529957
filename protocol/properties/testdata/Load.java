import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Properties;

/** Reads one base64 properties file per line, and prints its entries on one line as base64 key:value pairs. */
public class Load {
    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            Properties properties = new Properties();
            properties.load(new StringReader(new String(Base64.getDecoder().decode(line), StandardCharsets.UTF_8)));
            StringBuilder out = new StringBuilder();
            properties.forEach((key, value) -> out.append(encode(key)).append(':').append(encode(value)).append(' '));
            System.out.println(out);
        }
    }

    private static String encode(Object text) {
        return Base64.getEncoder().encodeToString(text.toString().getBytes(StandardCharsets.UTF_8));
    }
}
